package server

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// creation is what a create put on record, and how to know its droplets again.
type creation struct {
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

	forecast *pb.Forecast // of a dry run
}

// CreateDroplets implements pb.DropletServiceServer.
func (s *Server) CreateDroplets(req *pb.CreateDropletsRequest, stream grpc.ServerStreamingServer[pb.CreateDropletsResponse]) error {
	ctx := stream.Context()
	if req.GetCount() < 1 {
		return api.Invalid("count", req.GetCount(), "must be 1 or more")
	}
	m := mutation{
		requestID: req.GetRequestId(),
		target:    fmt.Sprintf("create %d in %s", req.GetCount(), cmp.Or(strings.TrimPrefix(req.GetParent(), "pools/"), "the only pool")),
		dry:       req.GetValidateOnly(),
	}
	var planned *pb.Pool
	out, err := change(ctx, s, m, func(st *inventory.State) (d decision[creation], err error) {
		p, err := s.thePool(ctx, st, req.GetParent())
		if err != nil {
			return d, err
		}
		next, err := wantHeld(st, p, int64(p.Desired)+int64(req.GetCount()), hold{})
		if err != nil {
			return d, err
		}
		next.ClearFailures()
		s.putPool(&d.txn, p, next)
		d.answer = creation{Pool: p.Name, Prefix: p.HostnamePrefix, Count: int(req.GetCount()), Desired: next.Desired,
			First: p.NextOrdinal, Behind: max(0, awaitedSize(st, p)-present(st, p, 0))}
		d.event = &inventory.Event{Type: EventCreateRequested, Pool: p.Name,
			Message: fmt.Sprintf("%d more requested; desired: %d → %d", req.GetCount(), p.Desired, next.Desired)}
		planned = summaryOf(st, next)
		if m.dry {
			d.answer.forecast = s.forecast(st, &d.txn, next)
			addForeseen(d.answer.forecast, next.Name, s.foresee(ctx, st, next))
		}
		return d, nil
	})
	if err != nil {
		return err
	}
	f := createFollower{creation: out.answer, activeRollout: s.activeRollout}
	send := func(p *pb.Progress) error { return stream.Send(&pb.CreateDropletsResponse{Progress: p}) }
	st, reached := s.await(ctx, out.revision)
	if !reached || m.dry {
		f.last = &pb.Progress{Pool: planned, Total: req.GetCount(), NodesLive: int32(st.Nodes.Len()),
			Conditions: api.ConditionsToProto(blockers(st, nil))}
		first := &pb.CreateDropletsResponse{Progress: f.last, Forecast: f.forecast}
		if err := stream.Send(first); err != nil || m.dry {
			return err
		}
	}
	once := req.GetNoWait()
	if once && !reached {
		return nil
	}
	return s.follow(ctx, func(st *inventory.State) (bool, error) {
		if st.Revision < out.revision {
			return false, nil
		}
		p, err := f.progress(st)
		if !proto.Equal(p, f.last) {
			f.last = p
			if err := send(p); err != nil {
				return true, err
			}
		}
		return p.GetDone() || once, err
	})
}

// present counts the droplets that the pool has to what it wants: those that
// stay, and those on their way in by import. One that is to take the place of
// another counts once that one leaves, and one on trial once it serves, or its canary is passed.
func present(st *inventory.State, p *inventory.Pool, trial int64) int {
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

// createFollower tells how far a creation has come.
type createFollower struct {
	creation
	mine   []string // names, once ours they stay so until they leave
	failed []*pb.Droplet
	last   *pb.Progress

	activeRollout func(*inventory.State, *inventory.Pool) *pb.Rollout
}

// maxFailedShown bounds what a create shows of droplets that did not come to be.
const maxFailedShown = 20

// progress is the picture that the state gives. With it comes an error if the
// request can no longer be had.
func (f *createFollower) progress(st *inventory.State) (*pb.Progress, error) {
	p := st.Pools.Get(f.Pool)
	if p == nil {
		return f.last, poolNotFound(f.Pool)
	}
	reports := api.ReportsOf(st, nil)
	trial := st.GenerationOnTrial(p)
	full := present(st, p, trial) >= p.Desired
	ours := f.pick(st, trial, full)

	m := &pb.Progress{Pool: summaryOf(st, p), Total: int32(f.Count), NodesLive: int32(len(reports.Nodes))}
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
			pool.ActiveRollout = f.activeRollout(st, p)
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
		m.Conditions = api.ConditionsToProto([]inventory.Condition{{Key: string(EventSurplusKept), Type: EventSurplusKept, Pool: p.Name,
			Message: fmt.Sprintf("pool %s already has the desired %d droplets: its surplus droplets are kept", p.Name, p.Desired)}})
	}
	return m, nil
}

// blockers are what keeps the creation from its end. full says that the pool has as many
// droplets as desired, lagging that some do not serve everywhere yet, lacking that there
// are fewer than were requested.
func (f *createFollower) blockers(st *inventory.State, p *inventory.Pool, full, lagging, lacking bool) []inventory.Condition {
	all := blockers(st, p)
	if !full || lagging { // a droplet may be on record for long before it exists
		delayers := slices.DeleteFunc(delayersOf(st, p.Name), func(c inventory.Condition) bool {
			return c.Droplet != "" && !slices.Contains(f.mine, c.Droplet)
		})
		all = delayingFirst(trialBackoffLast(st, p, slices.Concat(all, delayers, cloudBlockers(st))), api.OperationSize)
	}
	if len(all) == 0 && lagging {
		all = laggards(st.SortedNodes())
	}
	if len(all) == 0 && lacking && len(f.failed) > 0 {
		d := f.failed[len(f.failed)-1]
		all = []inventory.Condition{{Key: "failed " + d.Hostname, Type: EventDropletFailed, Pool: p.Name, Droplet: d.Hostname,
			Message: d.Hostname + ": " + d.Reason}}
	}
	return all
}

// pick chooses which droplets came of the request, by ordinal, and notes those
// that were to and fail. Once the pool is full no more will come, and those
// that were wanted before count too.
func (f *createFollower) pick(st *inventory.State, trial int64, full bool) []*inventory.Droplet {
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
		if slices.Contains(f.mine, c.Name) {
			ours = append(ours, c)
		}
	}
	for _, c := range alive[min(skip, len(alive)):] {
		if len(ours) < f.Count && !slices.Contains(f.mine, c.Name) {
			ours = append(ours, c)
		}
	}
	slices.SortFunc(ours, func(a, b candidate) int { return int(a.ordinal - b.ordinal) })
	f.mine = f.mine[:0]
	out := make([]*inventory.Droplet, len(ours))
	for i, c := range ours {
		out[i] = c.Droplet
		f.mine = append(f.mine, c.Name)
	}
	return out
}

func (f *createFollower) fail(d *pb.Droplet) {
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
