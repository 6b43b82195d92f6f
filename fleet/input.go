package fleet

import (
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/inventory"
)

// Input is all that Plan reads. Plan changes none of it.
type Input struct {
	Now      time.Time
	Ahead    time.Duration // of the wall clock, if it was set during the term
	Settings Settings      // as WithDefaults leaves them
	// UID is the cluster's as it was when the term began.
	UID   string
	State *inventory.State
	Facts *Facts
	// Budget is what the account lets each class of calls do now; nil is no bound.
	Budget *cloud.Allowances
	// Floor is, by hostname prefix, an ordinal below which names may have been
	// used though the pool's record says otherwise: the store may have been
	// restored from an older copy.
	Floor map[string]int64

	shares  *control.Shares
	isWhole bool // no droplet rests, which changes no decision; see resting.go
}

// Decision is what to do next, in this order: commit each group's writes, then
// make its creates; meanwhile the other calls. All of it is safe to do in part.
type Decision struct {
	Groups  []Group
	Deletes []int64 // ids to delete at the cloud
	// BatchSteps are calls about groups of droplets that are deleted together.
	BatchSteps []BatchStep
	Gets       []int64 // ids to ask for
	Adopts     []cloud.AdoptRequest
	// PowerOns are ids of droplets to power on.
	PowerOns []int64
	List     bool // ask for the list now
	// Next is when to plan again though nothing was heard; zero is never.
	Next time.Time
	// Conditions are what stands, for people. Each has its own Key.
	Conditions []inventory.Condition
	// Usage is what of the limits is used, without that of the API.
	Usage inventory.Usage
	// Prices says that the list of prices is wanted.
	Prices bool
	// SSHKeys says that the list of the account's SSH keys is wanted.
	SSHKeys bool
	// Verified is the id of an inventory.Verify that is done with this, and Differences
	// what it found.
	Verified    string
	Differences []inventory.Difference

	counted   bool // Usage is: the inventory was fit to be read
	listTrust listTrust
	// unrecorded are the droplets that may exist and have no record.
	unrecorded []inventory.UnrecordedDroplet
}

// Group is one transaction, and what may be done once it is committed.
type Group struct {
	Writes  []Write
	Creates []Create
	// Batch has droplets that are tagged then, to be deleted together; nil is none. It is the one in Writes, and has no
	// name yet, since a name is random.
	Batch  *inventory.DeleteBatch
	Events []inventory.Event
}

// Write replaces or deletes one record, guarded by the revision at which it was
// read: that in the value's Mod, where zero asks that there is none yet.
// Exactly one of the pointers is set.
type Write struct {
	Pool          *inventory.Pool
	Droplet       *inventory.Droplet
	Member        *inventory.Member
	Rollout       *inventory.Rollout
	Generation    *inventory.Generation
	Batch         *inventory.DeleteBatch
	StagedBackend *inventory.StagedBackend
	Delete        bool
}

// Create asks for droplets whose records bear Asked by then. The call must be
// over at Asked plus Settings.CreateTimeout.
type Create struct {
	Pool     string
	Names    []string
	Template inventory.Template
	Asked    time.Time
}
