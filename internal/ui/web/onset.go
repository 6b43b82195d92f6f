package web

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/doproxy/doproxy/internal/model/condition"
	responses "github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// onsetLife is how long the start of a problem is remembered after a page last showed it. Open pages refresh more often.
const onsetLife = 15 * time.Second

// onsets remembers since when problems exist. Conditions that the API derives on each call, such as pool.errors, have no start time.
type onsets struct {
	mu     sync.Mutex
	byCard map[string]onset
}

type onset struct {
	since, shown time.Time
	isKnown      bool // otherwise since is when the problem was first shown
	wasSearched  bool
}

func (o *onsets) get(id string, now time.Time) onset {
	o.mu.Lock()
	defer o.mu.Unlock()
	if found, ok := o.byCard[id]; ok && now.Sub(found.shown) <= onsetLife {
		return found
	}
	maps.DeleteFunc(o.byCard, func(_ string, old onset) bool { return now.Sub(old.shown) > onsetLife })
	return onset{since: now}
}

func (o *onsets) put(id string, next onset) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.byCard == nil {
		o.byCard = map[string]onset{}
	}
	o.byCard[id] = next
}

// date gives a card its age. If its first finding has none and maySearch is set, it looks at the pool's traffic and droplets.
func (p *Page) date(ctx context.Context, conn grpc.ClientConnInterface, k *card, maySearch bool) {
	if !k.Since.IsZero() || k.Tone == view.Quiet {
		return
	}
	id := k.About + " " + k.ID
	o := p.onsets.get(id, p.Now())
	var starts []time.Time
	if maySearch && !o.wasSearched && k.Has(condition.Application) {
		o.wasSearched = true
		starts = append(starts, firstUnhealthy(ctx, conn, k.About))
		if k.Type != string(inventory.EventPoolDegraded) {
			starts = append(starts, errorsSince(ctx, conn, k.About))
		}
	}
	for _, f := range k.Related {
		if familyOf(f) == familyOf(k.Finding) { // a limit, say, may be much older than the outage
			starts = append(starts, f.Since)
		}
	}

	for _, start := range slices.DeleteFunc(starts, time.Time.IsZero) {
		o.isKnown = true
		if start.Before(o.since) {
			o.since = start
		}
	}
	o.shown = p.Now()
	p.onsets.put(id, o)
	k.Since, k.IsFirstSeen = o.since, !o.isKnown
}

// firstUnhealthy returns the earliest time since which one of a pool's droplets is down, or zero.
func firstUnhealthy(ctx context.Context, conn grpc.ClientConnInterface, pool string) (first time.Time) {
	res, _ := pb.NewDropletServiceClient(conn).ListDroplets(ctx, &pb.ListDropletsRequest{Parent: pool, PageSize: maxDroplets})
	for _, d := range slices.Concat(res.GetDroplets(), res.GetMembers()) {
		if at := d.GetUnhealthyTime(); at != nil && (first.IsZero() || at.AsTime().Before(first)) {
			first = at.AsTime()
		}
	}
	return first
}

// errorsSince returns when a pool's requests began to fail. It returns zero if they do not fail, or have failed in all of the history.
func errorsSince(ctx context.Context, conn grpc.ClientConnInterface, pool string) time.Time {
	for _, span := range []time.Duration{spans["5m"], time.Hour, spans["day"]} { // a shorter history has finer steps
		res, _ := pb.NewStatisticsServiceClient(conn).GetTrafficHistory(ctx,
			&pb.GetTrafficHistoryRequest{Pool: pool, Duration: durationpb.New(span)})
		if len(res.GetPools()) == 0 {
			break
		}
		if since, isBounded := failingSince(res.GetPools()[0].GetPoints()); isBounded {
			return since
		}
	}
	return time.Time{}
}

// failingSince returns the start of the failing points at the end of a history, and whether a good point precedes them.
func failingSince(points []*pb.TrafficPoint) (since time.Time, isBounded bool) {
	for _, p := range slices.Backward(points) {
		switch s := p.GetStatistics(); {
		case s.GetRequestsPerSecond() == 0:
		case s.GetErrorRatio() < responses.Health.Ratio:
			return since, true
		default:
			since = p.GetTime().AsTime()
		}
	}
	return since, false
}
