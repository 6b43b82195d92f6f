// Package scorecard measures both kinds of mistake that doproxy can make when it judges a change: undoing a good one, and keeping a bad
// one. It runs the real agent and CLI on package agenttest, and observes only what users do: exit codes, responses, pages, and the
// requests that reach their application. docs/benchmarks.md has the results.
//
// A [Situation] is an entry in one of the tables of healthy.go, healthyclients.go, operations.go and bad.go. checks.go repeats some
// with a declared check. A row is a situation with one [Kind] of change and one rate of visitors, and a [Run] is a row with a seed. Every
// run must have the right outcome, unless [KnownMistakes] allows otherwise. To see one run's commands, pages and logs:
//
//	go test ./test/scorecard -v -run 'TestScorecard/^all_500$/^deploy$/^10$/^1$' -scorecard.log
//
// The seed fixes the clients' arrivals and the applications' random choices. The order of goroutines, and the agent's own jitter, can
// still change a run that is close to a threshold.
//
// # Harm by probes
//
// A probe can harm clients by using what they need: a thread, or a part of a rate limit. If requests fail in a run whose application has
// such limits, the run is repeated with probes that get the same responses and use neither. Any surplus of failed requests in the first
// run is attributed to probes. A wrong verdict that rests on probes counts as a mistake, and not as harm.
//
// # What is not simulated
//
//   - The first apply of 200 pools. Its cost is CPU time, which takes no simulated time.
//   - A first release behind https_only, and the CLI's own request to a new site, with its warnings. The simulated HAProxy has no
//     listener that the CLI could reach. The verdict on a first release that gives 500 or 400 is a row.
//   - `launch` with an access rule that denies every client. It needs whole machines, and the simulated HAProxy enforces no access rules.
//   - The wording of messages, such as their units, the advice for a paused canary, progress in a pipe, and whether a change is called
//     verified. The changes that produce them are rows, with their exit codes and durations.
//   - The bytes of WebSockets, streams, uploads and downloads. They are requests that respond late, or that stay open after their headers.
//   - The routing that keeps a client on one release, the ejection of outliers, and the cutting of sessions on a hung droplet.
package scorecard
