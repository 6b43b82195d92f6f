// Package judge answers whether a change is good, for rollouts, canaries, shifts, backend changes, route moves and first releases. Their
// state machines collect the evidence and act on the result. Nothing here reads a clock or has an effect.
//
// The first rule that matches decides:
//
//  1. Outage: both sides worked before the change, and now fail.
//  2. Bad: a declared check keeps failing on the new side, or its clients fail more than the limit and clearly more than the old side's.
//     Probes stand in while clients are few. Without an old side, the time before the change takes its place.
//  3. Pending: the new side has more failures or open requests than the old one, and the sample is still too small.
//  4. Unverified: there is no evidence, or many requests fail. The end of a wait verifies nothing.
//  5. Verified, by declared checks, by clients or only by probes.
//
// The scorecard in docs/benchmarks.md shows how often these rules err.
package judge
