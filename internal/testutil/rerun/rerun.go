// Package rerun lets a test tell the runner that its failure is no flake. A busy machine can explain a missed deadline, but not a lost
// request or a violated invariant, however rarely those occur.
package rerun

import "testing"

// Attribute is the key of the test attribute that carries a Reason to the runner.
const Attribute = "no-rerun"

// Reason says why a test must not be rerun.
type Reason string

// The reasons that only a test can know. The runner recognizes data races and panics in its output.
const (
	FailedRequest     Reason = "a client's request failed"
	ViolatedInvariant Reason = "an invariant was violated"
	SimulatedTime     Reason = "time is simulated, so load cannot explain a failure"
)

// Forbid makes the test's failure final. It does not fail the test, so a shared client can call it for a request that its test may
// expect to fail.
func Forbid(tb testing.TB, reason Reason) { tb.Attr(Attribute, string(reason)) }
