// Package ingress decides which node holds which reserved IP, and which A and
// AAAA records a name has. Plan is a pure function from what is wanted and what
// is seen to what is to be done. New returns the controller that package control
// runs during a leader's term: it commits the writes, calls the cloud, and feeds
// the results into the next plan.
//
// Which nodes are fit for traffic is decided in internal/model/eligibility.
//
// What keeps an address where clients reach it:
//
//   - The node that is to hold an address is on record before the call that assigns
//     it. After each such call the address is asked for, and no move counts before
//     the cloud confirms it.
//   - An address leaves a node only for one that is fit, and stays where it is
//     if none is. It does not go back by itself.
//   - An address is not taken from a droplet outside the cluster, unless an operator
//     asks for it. That includes one that was this cluster's before.
//   - A node must have been unfit for a while to lose what it has, and fit for
//     longer to get something again. Further moves of one address are held back,
//     for longer with each.
//   - A DNS record is created once its intent is on record, and one whose create
//     has an unknown outcome is looked for, not asked for again. Records that are
//     not on record are others'.
//   - A DNS record is deleted only while the cloud shows another of the same name
//     and family whose node is fit, or at least serves clients where the deleted one's serves none.
//   - Only addresses on which a node's HAProxy listens are published or assigned to
//     it. An AAAA record of any other address also goes if only A records remain.
package ingress
