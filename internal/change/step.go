// Package change says what a change must wait for before it has succeeded, as a list of steps. It does no I/O.
//
// The API stores the steps with the change, and follows them as one operation. See docs/designs/0018-one-operation-per-change.md.
package change

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Kind is what a step waits for. The values are stored, and appear in OperationStep.kind.
type Kind string

// The kinds of steps that end immediately.
const (
	Note    Kind = "note"    // Subject is a line of the result
	Warning Kind = "warning" // Subject is its text
	Failure Kind = "failure" // Subject says which part of the call was not done
	Verdict Kind = "verdict" // has the outcome of the last release of the pool Subject
	Linked  Kind = "linked"  // adds steps for the linked pool Subject, if that has a rollout by then
)

// The kinds of steps that follow a rollout of the pool Subject.
const (
	Rollout        Kind = "rollout"         // it completes
	Release        Kind = "release"         // it completes, or waits for a manual start
	PartialRelease Kind = "partial-release" // like Release, but adopted droplets stay
	Outage         Kind = "outage"          // like Rollout; only older versions store it
)

// The other kinds of steps.
const (
	Size     Kind = "size"     // the pool has its desired droplets
	Apply    Kind = "apply"    // like Size, and every HAProxy and firewall has the pool's backend
	Backend  Kind = "backend"  // every HAProxy has the pool's backend
	Healthy  Kind = "healthy"  // any droplet passes its health check
	Settings Kind = "settings" // the section Subject is in effect
	Named    Kind = "named"    // the operation with the ID Subject succeeds
	Create   Kind = "create"   // the droplets in Data serve
	Delete   Kind = "delete"   // the droplets in Data are gone
	Import   Kind = "import"   // the droplets with IDs serve
	Shift    Kind = "shift"    // the traffic shift that began at Time, with the rollback reason Subject, is complete
	Job      Kind = "job"      // the job Subject has completed the run in Names
	JobStop  Kind = "job-stop" // the one-off command Subject has ended
	Replace  Kind = "replace"  // the nodes in Names are gone
	Restart  Kind = "restart"  // the agent of the node Subject, which started at Time, is back

	MaintenanceOn  Kind = "maintenance-on"  // every HAProxy has the pool's manual maintenance
	MaintenanceOff Kind = "maintenance-off" // no HAProxy has it
	Work           Kind = "work"            // the workers and jobs of the pool's group have stopped or resumed, as its maintenance says
)

// FollowsRollout reports whether the kind is one of those that follow a rollout.
func (k Kind) FollowsRollout() bool {
	return slices.Contains([]Kind{Rollout, Release, PartialRelease, Outage}, k)
}

// MetadataCodeIfConfirmed is a key in the error of an Import in which only some of the rejected droplets need a confirmation. Its value is
// the code that the others give, such as "NOT_FOUND".
const MetadataCodeIfConfirmed = "code_if_confirmed"

// None is the ID of every change without steps, which needs no record.
const None = "none"

// Again follows the number of a step in the name of an operation that waits for it once more, and stores no result.
const Again = "again"

// OperationName returns the name of a change's operation.
func OperationName(id string) string { return api.OperationName("changes", id) }

// Step is one thing that a change waits for. Its Kind says what the other fields mean.
type Step struct {
	Kind       Kind            `json:"kind"`
	Pool       string          `json:"pool,omitempty"`
	Pools      []string        `json:"pools,omitempty"` // in place of Pool, if there may be several
	Subject    string          `json:"subject,omitempty"`
	Generation int64           `json:"generation,omitempty"`
	Time       time.Time       `json:"time,omitzero"`
	Names      []string        `json:"names,omitempty"`
	IDs        []int64         `json:"ids,omitempty"`
	Data       json.RawMessage `json:"data,omitempty"`
	// Want is what must still be stored when the wait is over.
	Want Want `json:"want,omitzero"`
	// Defers marks a note or warning about a part of the change that is not waited for.
	Defers bool `json:"defers,omitempty"`
	// IsOutsideTrial marks an Apply whose change stays in effect if a staged backend is rolled back.
	IsOutsideTrial bool `json:"outside_trial,omitempty"`
	// IsRestore marks an Apply of a backup, which succeeds although a redirect waits as it did before.
	IsRestore bool `json:"restore,omitempty"`
	// WatchesRequests marks an Apply or a MaintenanceOff that fails if most of the pool's requests fail shortly after it.
	WatchesRequests bool `json:"watches_requests,omitempty"`
	// AwaitsFirstRelease marks an Apply that also waits for the verdict on the pool's first release.
	AwaitsFirstRelease bool `json:"awaits_first_release,omitempty"`
	// AwaitsChecks marks an Apply or a MaintenanceOff that also waits for the result of the pool's CheckRun.
	AwaitsChecks bool `json:"awaits_checks,omitempty"`
	// Before is set on the last step of a change that starts no release. It fails if the cluster then knows that the pool is failing.
	Before *Baseline `json:"before,omitempty"`
	// Again is planned once more if the pool has a rollout after this step.
	Again *Request `json:"again,omitempty"`

	// Result is the last message of a step that has ended, and Error why it failed.
	Result json.RawMessage `json:"result,omitempty"`
	Error  *api.Error      `json:"error,omitempty"`
}

// Baseline is how a pool worked before a change.
type Baseline struct {
	// ErrorPercent is the share of its requests that failed.
	ErrorPercent int `json:"error_percent,omitempty"`
	// IsAccepted means that it was already failing, and that the change only warns if it still is.
	IsAccepted bool `json:"accepted,omitempty"`
}

// UnknownBaseline returns the Baseline of a pool that had no clients, with which no share of failed requests is more than before.
func UnknownBaseline() *Baseline { return &Baseline{ErrorPercent: 100} }

// AsksForVerdict reports whether the step has the pool judged by probes or requests, apart from any rollout.
func (s Step) AsksForVerdict() bool {
	return s.AwaitsFirstRelease || s.AwaitsChecks || s.WatchesRequests
}

// ForOperation returns a step that waits for the operation whose ID has these parts. pool may be empty.
func ForOperation(pool string, parts ...string) Step {
	return Step{Kind: Named, Pool: pool, Subject: strings.Join(parts, ".")}
}

// ForCertificates returns the steps that wait until every node has the stored certificates of some hosts.
func ForCertificates(hosts ...string) (steps []Step) {
	for _, host := range hosts {
		steps = append(steps, ForOperation("", "siteCertificates", host))
	}
	return steps
}

// ForRollout returns the steps of a command that begins or continues the rollout of a generation.
func ForRollout(pool string, generation int64) []Step {
	return []Step{{Kind: Rollout, Pool: pool, Subject: pool, Generation: generation}}
}

// MayFollowRelease reports whether the step, or one that it adds, may describe the pools that are linked to its own.
func (s Step) MayFollowRelease() bool {
	if s.Kind == Linked || s.Kind == Verdict {
		return true
	}
	return s.Kind.FollowsRollout() || s.Again != nil
}

// AcceptsPause reports whether a step succeeds although its wait has ended with this message and an error.
func (s Step) AcceptsPause(last *pb.Operation) bool {
	return (s.Kind == Release || s.Kind == PartialRelease) && AwaitsStart(last)
}

// AwaitsStart reports whether an operation shows a rollout that waits for a manual start.
func AwaitsStart(m *pb.Operation) bool {
	return m.GetRollout().GetRollout().GetPause().GetReason() == string(inventory.PausedManualStart)
}

// Proto describes the step without its result.
func (s Step) Proto() *pb.OperationStep {
	return &pb.OperationStep{Kind: string(s.Kind), Pool: s.Pool, Subject: s.Subject}
}
