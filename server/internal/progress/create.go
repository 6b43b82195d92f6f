package progress

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/condition"
	"github.com/doproxy/doproxy/server/internal/eventtype"
	"github.com/doproxy/doproxy/server/internal/view"
)

// Creation is what a create put on record, and how to know its droplets again.
type Creation struct {
	Pool    string `json:"pool"`
	Prefix  string `json:"prefix"`
	Count   int    `json:"count"`
	Desired int    `json:"desired"` // of the pool with this request in it
	// First is the pool's next ordinal at the request: what is recorded for it
	// has this ordinal or a later one.
	First int64 `json:"first"`
	// Behind is how many droplets were wanted before and not yet recorded: the
	// first of those ordinals are theirs.
	Behind int `json:"behind"`

	Forecast *pb.Forecast `json:"-"` // of a dry run
}

// CountTowardDesired counts the droplets that the pool has to what it wants: those that
// stay, and those on their way in by import. One that is to take the place of
// another counts once that one leaves, and one on trial once it serves, or its canary is passed.
func CountTowardDesired(st *inventory.State, p *inventory.Pool, trial int64) int {
	n := len(p.Import)
	stays := func(d *inventory.Droplet) bool {
		return d != nil && !d.Phase.Leaving() && !slices.Contains(p.Remove, d.Name)
	}
	rollout := st.Rollouts.Get(p.Name)
	for _, d := range st.PoolDroplets(p.Name) {
		isCanary := rollout != nil && rollout.Phase == inventory.RolloutCanary && d.Generation == rollout.Generation
		old := st.Droplets.Get(d.Replaces)
		isSurge := stays(old)
		if isSurge && rollout != nil && rollout.Paused != nil && d.Phase == inventory.Serving {
			isSurge = !old.UnhealthySince.IsZero() || old.IsEjected() // a paused rollout replaces nothing, so the leader counts both
		}
		if stays(d) && !isCanary && !isOnTrial(d, trial) && !isSurge {
			n++
		}
	}
	return n
}

// isOnTrial says whether a droplet does not serve yet and is of the generation on trial, if there is one. Others come if it never serves.
func isOnTrial(d *inventory.Droplet, trial int64) bool {
	return trial != 0 && d.Generation == trial && (d.Phase == inventory.Requested || d.Phase == inventory.Booting)
}

// CreateFollower tells how far a creation has come.
type CreateFollower struct {
	Creation
	claimed []string // names, once ours they stay so until they leave
	failed  []*pb.Droplet
	Last    *pb.Progress

	ActiveRollout func(*inventory.State, *inventory.Pool) *pb.Rollout
}

// maxFailedShown bounds what a create shows of droplets that did not come to be.
const maxFailedShown = 20

// Progress is the picture that the state gives. With it comes an error if the
// request can no longer be had.
func (f *CreateFollower) Progress(st *inventory.State) (*pb.Progress, error) {
	p := st.Pools.Get(f.Pool)
	if p == nil {
		return f.Last, apierror.PoolNotFound(f.Pool)
	}
	reports := api.ReportsOf(st, nil)
	trial := st.GenerationOnTrial(p)
	full := CountTowardDesired(st, p, trial) >= p.Desired
	ours := f.pick(st, trial, full)

	m := &pb.Progress{Pool: view.PoolSummary(st, p), Total: int32(f.Count), NodesLive: int32(len(reports.Nodes))}
	for _, d := range ours {
		m.Droplets = append(m.Droplets, reports.Droplet(d))
		m.Requested++
		stage := stageOf(d, reports)
		for at, count := range []*int32{&m.Active, &m.Healthy, &m.Serving} {
			if stage > at {
				*count++
			}
		}
	}
	m.Droplets = append(m.Droplets, f.failed...)
	m.Conditions = api.ConditionsToProto(f.blockers(st, p, full, m.Requested > m.Serving, len(ours) < f.Count))
	isBlocked := func(d *inventory.Droplet) bool { return d.ID == 0 && (trial == 0 || !p.IsFailing(trial)) }
	if len(ours) < f.Count || slices.ContainsFunc(ours, isBlocked) {
		if err := api.CreatesBlocked(m.Pool); err != nil {
			pool := proto.CloneOf(m.Pool) // with its rollout, which may be what to undo
			pool.ActiveRollout = f.ActiveRollout(st, p)
			return m, api.CreatesBlocked(pool)
		}
	}
	switch {
	case int(m.Serving) < len(ours):
	case len(ours) == f.Count:
		m.Done = true
	case full && p.Desired < f.Desired:
		return m, overridden(p.Name, p.Desired)
	case full:
		m.Done = true
		m.Conditions = api.ConditionsToProto([]inventory.Condition{{Key: string(eventtype.SurplusKept), Type: eventtype.SurplusKept, Pool: p.Name,
			Message: fmt.Sprintf("pool %s already has the desired %d droplets: its surplus droplets are kept", p.Name, p.Desired)}})
	}
	return m, nil
}

// blockers are what keeps the creation from its end. full says that the pool has as many
// droplets as desired, lagging that some do not serve everywhere yet, lacking that there
// are fewer than were requested.
func (f *CreateFollower) blockers(st *inventory.State, p *inventory.Pool, full, lagging, lacking bool) []inventory.Condition {
	all := condition.Blockers(st, p)
	if !full || lagging { // a droplet may be on record for long before it exists
		delayers := slices.DeleteFunc(condition.Delaying(st, p.Name), func(c inventory.Condition) bool {
			return c.Droplet != "" && !slices.Contains(f.claimed, c.Droplet)
		})
		all = slices.Concat(all, delayers, condition.CloudBlockers(st))
		all = condition.DelayingFirst(condition.TrialBackoffLast(st, p, all), api.OperationSize)
	}
	if len(all) == 0 && lagging {
		all = condition.FailingHAProxies(st.SortedNodes())
	}
	if len(all) == 0 && lacking && len(f.failed) > 0 {
		d := f.failed[len(f.failed)-1]
		all = []inventory.Condition{{Key: "failed " + d.Hostname, Type: eventtype.DropletFailed, Pool: p.Name, Droplet: d.Hostname,
			Message: d.Hostname + ": " + d.Reason}}
	}
	return all
}

// pick chooses which droplets came of the request, by ordinal, and notes those
// that were to and fail. Once the pool is full no more will come, and those
// that were wanted before count too.
func (f *CreateFollower) pick(st *inventory.State, trial int64, full bool) []*inventory.Droplet {
	type candidate struct {
		ordinal int64
		*inventory.Droplet
	}
	var alive []candidate
	for _, d := range st.PoolDroplets(f.Pool) {
		n, ok := inventory.Ordinal(f.Prefix, d.Name)
		switch {
		case !ok || n < f.First || isOnTrial(d, trial):
		case !d.Phase.Leaving():
			alive = append(alive, candidate{n, d})
		case d.Reason != "":
			f.fail(api.ReportsOf(st, nil).Droplet(d))
		}
	}
	slices.SortFunc(alive, func(a, b candidate) int { return int(a.ordinal - b.ordinal) })
	skip := f.Behind
	if full {
		skip = min(skip, max(0, len(alive)-f.Count))
	}
	var ours []candidate
	for _, c := range alive {
		if slices.Contains(f.claimed, c.Name) {
			ours = append(ours, c)
		}
	}
	for _, c := range alive[min(skip, len(alive)):] {
		if len(ours) < f.Count && !slices.Contains(f.claimed, c.Name) {
			ours = append(ours, c)
		}
	}
	slices.SortFunc(ours, func(a, b candidate) int { return int(a.ordinal - b.ordinal) })
	f.claimed = f.claimed[:0]
	out := make([]*inventory.Droplet, len(ours))
	for i, c := range ours {
		out[i] = c.Droplet
		f.claimed = append(f.claimed, c.Name)
	}
	return out
}

func (f *CreateFollower) fail(d *pb.Droplet) {
	i := slices.IndexFunc(f.failed, func(other *pb.Droplet) bool { return other.Name == d.Name })
	if i >= 0 {
		f.failed = slices.Clone(f.failed) // the message before still shows it
		f.failed[i] = d
		return
	}
	f.failed = append(slices.Clone(f.failed), d)
	if over := len(f.failed) - maxFailedShown; over > 0 {
		f.failed = f.failed[over:]
	}
}

// stageOf is 0 for a droplet on record, 1 for one that the cloud knows as
// active, 2 for one healthy on a quorum, 3 for one that serves on all live nodes.
func stageOf(d *inventory.Droplet, reports *api.Reports) int {
	switch {
	case d.Phase == inventory.Serving && len(reports.Nodes) > 0 && reports.CountServing(d) == len(reports.Nodes):
		return 3
	case d.Phase == inventory.Serving:
		return 2
	}
	switch {
	case d.Phase == inventory.Booting && reports.CountUp(d) > len(reports.Nodes)/2:
		return 2
	case d.Status == "active":
		return 1
	}
	return 0
}

// AwaitedSize returns how many droplets a pool gets regardless of its rollout. Growth that came with a template waits for that template.
func AwaitedSize(st *inventory.State, p *inventory.Pool) int {
	return min(p.Desired, st.StableDesired(p))
}
