package progress

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	catalog "github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/condition"
	"github.com/doproxy/doproxy/server/internal/view"
)

// Creation is the stored result of a create request. It identifies the request's droplets.
type Creation struct {
	Pool    string `json:"pool"`
	Prefix  string `json:"prefix"`
	Count   int    `json:"count"`
	Desired int    `json:"desired"` // the pool's size including this request
	// First is the lowest ordinal that the request's droplets can have.
	First int64 `json:"first"`
	// Behind counts earlier requests' droplets that had no record yet. They take the first ordinals.
	Behind int `json:"behind"`

	Forecast *pb.Forecast `json:"-"` // of a dry run
}

// CountTowardDesired counts a pool's remaining droplets and pending imports. A replacement counts once the old droplet is being
// removed, and a trial droplet once it serves or its canary passes.
func CountTowardDesired(st *inventory.State, p *inventory.Pool, trial int64) int {
	n := len(p.Import)
	stays := func(d *inventory.Droplet) bool {
		return d != nil && !d.Phase.Leaving() && !slices.Contains(p.Remove, d.Name)
	}
	rollout := st.Rollouts.Get(p.Name)
	isPaused := release.StateOf(st, p).NeedsOperator()
	for _, d := range st.PoolDroplets(p.Name) {
		isCanary := release.AwaitsCanary(rollout) && d.Generation == rollout.Generation
		old := st.Droplets.Get(d.Replaces)
		isSurge := stays(old)
		if isSurge && isPaused && d.Phase == inventory.Serving {
			isSurge = !old.UnhealthySince.IsZero() || old.IsEjected() // a paused rollout replaces nothing, so the leader counts both
		}
		if stays(d) && !isCanary && !isOnTrial(d, trial) && !isSurge {
			n++
		}
	}
	return n
}

// isOnTrial reports whether a droplet of the generation on trial does not serve yet. It is replaced if it never does.
func isOnTrial(d *inventory.Droplet, trial int64) bool {
	return trial != 0 && d.Generation == trial && (d.Phase == inventory.Requested || d.Phase == inventory.Booting)
}

// CreateFollower tracks a Creation.
type CreateFollower struct {
	Creation
	claimed []string // droplets attributed to this request
	failed  []*pb.Droplet
	Last    *pb.Progress

	ActiveRollout func(*inventory.State, *inventory.Pool) *pb.Rollout
}

// maxFailedShown limits the failed droplets in a message.
const maxFailedShown = 20

// Progress returns the progress in a state, and an error if the request can no longer complete.
func (f *CreateFollower) Progress(st *inventory.State) (*pb.Progress, error) {
	p := st.Pools.Get(f.Pool)
	if p == nil {
		return f.Last, apierror.PoolNotFound(f.Pool)
	}
	reports := api.ReportsOf(st, nil)
	trial := release.GenerationOnTrial(st, p)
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
	if err := view.StartError(st, p); err != nil && int(m.Serving) < f.Count {
		return m, err
	}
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
		m.Conditions = api.ConditionsToProto([]inventory.Condition{{
			Key: string(catalog.PoolSurplusKept), Type: catalog.PoolSurplusKept, Pool: p.Name,
			Message: fmt.Sprintf("pool %s already has the desired %d droplets: its surplus droplets are kept", p.Name, p.Desired),
		}})
	}
	return m, nil
}

// blockers returns what delays the creation. full means that the pool has its desired size, lagging that some droplets do not serve on
// every node, and lacking that there are fewer than requested.
func (f *CreateFollower) blockers(st *inventory.State, p *inventory.Pool, full, lagging, lacking bool) []inventory.Condition {
	all := condition.Blockers(st, p)
	if !full || lagging { // a droplet may be recorded long before it exists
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
		all = []inventory.Condition{{Key: "failed " + d.Hostname, Type: catalog.DropletFailed, Pool: p.Name, Droplet: d.Hostname,
			Message: d.Hostname + ": " + d.Reason}}
	}
	return all
}

// pick attributes droplets to the request by ordinal, and records failed ones. Once the pool is full, earlier requests' droplets count
// too.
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
		f.failed = slices.Clone(f.failed) // the previous message shares the slice
		f.failed[i] = d
		return
	}
	f.failed = append(slices.Clone(f.failed), d)
	if over := len(f.failed) - maxFailedShown; over > 0 {
		f.failed = f.failed[over:]
	}
}

// stageOf returns 0 for a recorded droplet, 1 if it is active, 2 if it is healthy on a quorum, and 3 if it serves on all live nodes.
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
