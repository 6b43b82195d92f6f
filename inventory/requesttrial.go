package inventory

import "time"

// RequestTrial compares a pool's requests with the time before a change that all of its clients got at once: a backend change that no
// other node can be compared with, or the end of maintenance. Its verdict undoes nothing, and only decides the result of a command.
type RequestTrial struct {
	// Changed is when the backend changed. It is zero if no outage may be blamed on that.
	Changed time.Time `json:"changed,omitzero"`
	// Requests and Failures are what clients got before.
	Requests int64 `json:"requests,omitempty"`
	Failures int64 `json:"failures,omitempty"`
	// Asked is when a command asked the leader for a result. It is zero once that is stored.
	Asked time.Time `json:"asked,omitzero"`
	// Result is the last one, or nil.
	Result *GuardResult `json:"result,omitempty"`
}

// IsPending reports whether the trial awaits a result. It is false for nil.
func (t *RequestTrial) IsPending() bool { return t != nil && !t.Asked.IsZero() }
