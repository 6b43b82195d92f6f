// Package judge answers whether a change is good, for rollouts, canaries, shifts, backend changes, route moves and first releases. Package
// trial collects the evidence. Nothing here reads a clock or has an effect.
//
// The first rule that matches decides:
//
//  1. Outage: both sides worked before the change, and now fail.
//  2. Bad: the new side keeps failing its check, or its clients fail more than the limit and clearly more than the old side's. Without an
//     old side, the time before the change takes its place. Clients never outweigh a check.
//  3. Pending: the new side has more failures or open requests than the old one, and the sample is still too small.
//  4. Failing: nothing is undone, but a check fails, or enough requests to page. The verdict is Unverified, with a degree of Failing.
//  5. Verified, by a check or by clients that got responses below 400.
//  6. Unverified: there is no evidence. The end of a wait verifies nothing.
//
// The scorecard in docs/benchmarks.md shows how often these rules err.
package judge
