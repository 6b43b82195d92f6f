// Package etcdhealth describes an etcd cluster as one node sees it, and decides which of its problems to report.
package etcdhealth

import "slices"

// State is what is known of a member's health.
type State string

// The states. The API shows their values.
const (
	Healthy     State = "healthy"
	NoLeader    State = "no_leader"   // it responds, but is not part of a quorum
	Unreachable State = "unreachable" // its endpoint does not respond
	Unlisted    State = "unlisted"    // no endpoint leads to it, so it was not asked
	Unknown     State = "unknown"     // it may be behind an endpoint that does not respond, or it rejects this node's user
)

// Member is a member of etcd, or an endpoint that leads to no known member. A zero value is unknown.
type Member struct {
	ID   uint64
	Name string
	// Endpoint is the configured URL or, without one, the member's first client URL.
	Endpoint string
	// Hosts are the IP addresses and host names in all of its URLs.
	Hosts   []string
	Version string
	State   State
	Error   string

	IsVoter, IsLeader bool
	// Size is that of the database file, in bytes. etcd rejects writes when it reaches Quota.
	Size, SizeInUse, Quota int64
}

// Status is the result of asking each endpoint once.
type Status struct {
	Members []Member
	Alarms  []string // such as "NOSPACE"
}

// HasQuorum reports whether a member that responded has a leader.
func (s Status) HasQuorum() bool {
	return slices.ContainsFunc(s.Members, func(m Member) bool { return m.State == Healthy })
}

// Voters returns the number of voters, or 0 if no member has listed them.
func (s Status) Voters() (n int) {
	for _, m := range s.Members {
		if m.IsVoter {
			n++
		}
	}
	return n
}

// Tolerates returns how many more voters can fail. It relies only on those that are known to be healthy.
func (s Status) Tolerates() int {
	var healthy int
	for _, m := range s.Members {
		if m.IsVoter && m.State == Healthy {
			healthy++
		}
	}
	return max(0, healthy-(s.Voters()/2+1))
}
