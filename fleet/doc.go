// Package fleet is the droplet controller. Plan is a pure function from the desired and observed state to the next actions. New returns the
// controller that package control runs during a leader's term: it commits the writes, calls the cloud, and feeds the responses back.
//
// These rules keep a crash, a timeout or a lagging list from losing or duplicating a droplet:
//
//   - A name is recorded before its create call is sent. A call with an unknown outcome is repeated only after a list that must show its
//     effect omits the name.
//   - A listed droplet without a record is adopted. A recorded droplet that the list omits is looked up by ID.
//   - A droplet is deleted only if its record says Deleting or it duplicates a recorded name. Deletes go by ID, or in bulk by a tag that a
//     list has just shown on exactly those droplets.
//   - A record is deleted only when the cloud confirms that its droplet is gone.
//
// Whatever a limit, a pause, a backoff or the API budget delays is reported as a condition.
package fleet
