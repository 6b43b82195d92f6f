// Package trial collects the evidence about a change, and is the only caller of package judge. It reads no clock and does no I/O.
//
// A state machine opens a Trial, and describes it again in each plan: its two sides, its rules and its baseline. It then reads the Result,
// and hands the Need to the scheduler of probes. Evidence stays in the leader's memory, because a new leader collects enough within
// seconds. What it could not collect again, the baseline and an open outage, is in the state machine's record.
//
//	trial.go      the Trial, and the evidence that the judge gets
//	samples.go    what the nodes have counted for the clients of each side
//	probes.go     which probes to send
//	readiness.go  which failures are those of an application that was not ready yet
//	outage.go     when an outage of both sides ends
package trial
