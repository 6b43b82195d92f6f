package fleet

import (
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/fleet/internal/calls"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/internal/rollout"
	"github.com/doproxy/doproxy/inventory"
)

// Input is everything that Plan reads.
type Input struct {
	Now      time.Time
	Ahead    time.Duration // the wall clock's offset from the term's clock
	Settings Settings      // zero fields get their defaults
	// UID is the cluster's UID at the start of the term.
	UID   string
	State *inventory.State
	Facts *Facts
	// Budget is the remaining API allowance for each class of calls. Nil means unlimited.
	Budget *cloud.Allowances
	// Floor is, by hostname prefix, the ordinal below which names may have been used. It exceeds the pool's own after a restore.
	Floor map[string]int64

	shares     *control.Shares
	evidence   rollout.Evidence
	inspectAll bool // treat no droplet as steady, which must not change the decision
}

// Decision is the result of Plan. Each group's writes are committed before its calls are sent; the other calls are independent.
// Executing only a part is safe.
type Decision struct {
	Groups  []Group
	Deletes []int64 // IDs to delete at the cloud
	// BatchSteps are the calls for bulk deletions.
	BatchSteps []BatchStep
	Gets       []int64 // IDs to look up
	Adopts     []cloud.AdoptRequest
	// PowerOns are IDs of droplets to power on.
	PowerOns []int64
	List     bool // fetch the droplet list
	// Next is when to plan again even if nothing changes, or zero.
	Next time.Time
	// Conditions are the active conditions, with unique keys.
	Conditions []inventory.Condition
	// Usage is the consumption of the cluster's limits, except API calls.
	Usage inventory.Usage
	// Prices requests the list of sizes.
	Prices bool
	// SSHKeys requests the account's SSH keys.
	SSHKeys bool
	// Verified is the ID of the inventory.Verify that this decision completes, and Differences is its result.
	Verified    string
	Differences []inventory.Difference

	counted   bool // Usage is valid
	listTrust observe.ListTrust
	// unrecorded are the droplets that may exist and have no record.
	unrecorded []inventory.UnrecordedDroplet
	waits      []inventory.Wait
}

func (in *Input) view() *observe.View {
	return observe.NewView(observe.Input{
		Now: in.Now, Ahead: in.Ahead, Settings: in.Settings.WithDefaults(), State: in.State, Floor: in.Floor,
	}, in.Facts)
}

type (
	// Settings are the leader's timeouts and bounds for all pools. A zero field means its default.
	Settings = observe.Settings
	// Facts is what the leader has learned from the cloud in this term. Its Start and End methods record each call.
	Facts = observe.Facts
	// List is the response to one list call.
	List = observe.List
	// Group is one transaction and the calls that may follow its commit.
	Group = draft.Group
	// Write replaces or deletes one record, guarded by its revision.
	Write = draft.Write
	// Create is a call that creates recorded droplets.
	Create = observe.Create
	// BatchStep is a call for a recorded delete batch.
	BatchStep = calls.BatchStep
)

// NewFacts returns empty facts for a term that begins now.
func NewFacts(now time.Time) *Facts { return observe.NewFacts(now) }
