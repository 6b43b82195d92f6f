package web

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/doproxy/doproxy/internal/ui/view"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// spans are the periods of the charts, by their name in the URL. The default is an hour.
var spans = map[string]time.Duration{"5m": 5 * time.Minute, "day": 24 * time.Hour}

// loadTraffic returns the traffic of all pools, or of one with its droplets. A view works without it, so errors leave it empty.
func loadTraffic(ctx context.Context, conn grpc.ClientConnInterface, pool string) view.Traffic {
	ctx, cancel := context.WithTimeout(ctx, view.TrafficTimeout)
	defer cancel()
	res, _ := pb.NewStatisticsServiceClient(conn).GetTraffic(ctx, &pb.GetTrafficRequest{Pool: pool, AllDroplets: pool != ""})
	return view.NewTraffic(res)
}

// addTraffic adds the pool's current statistics and their history. A worker has none.
func (v *poolView) addTraffic(ctx context.Context, conn grpc.ClientConnInterface, span time.Duration, now time.Time) {
	if v.GetWorker() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, view.TrafficTimeout)
	defer cancel()
	var calls sync.WaitGroup
	calls.Go(func() { v.Traffic = loadTraffic(ctx, conn, v.Name) })
	history, _ := pb.NewStatisticsServiceClient(conn).GetTrafficHistory(ctx,
		&pb.GetTrafficHistoryRequest{Pool: v.Name, Duration: durationpb.New(span)})
	calls.Wait()
	v.Timeline = poolTimeline(history, now)
	v.Own = v.Traffic.Findings(v.Own)
	if s := v.Traffic.Of(v.Name); s != nil {
		for _, c := range view.TrafficColumns {
			v.Statistics = append(v.Statistics, fact{c.Head, cmp.Or(c.Cell(s).Text, "–")})
		}
	}
}

// totals caches the history of all pools, which is too expensive to read for each refresh or keystroke.
type totals struct {
	mu      sync.Mutex
	byScope map[string]cachedHistory
}

type cachedHistory struct {
	read    func() *pb.GetTrafficHistoryResponse
	expires time.Time
}

// load returns the sum of the caller's pools, or nil. Callers with the same pools share it.
func (t *totals) load(ctx context.Context, conn grpc.ClientConnInterface, caller *pb.Identity, span time.Duration, now time.Time,
) *pb.GetTrafficHistoryResponse {
	maxAge := min(span/60, 20*time.Second)
	scope := fmt.Sprint(span, caller.GetPools())
	t.mu.Lock()
	maps.DeleteFunc(t.byScope, func(_ string, h cachedHistory) bool { return now.After(h.expires) })
	h, isCached := t.byScope[scope]
	if !isCached {
		h = cachedHistory{expires: now.Add(maxAge), read: sync.OnceValue(func() *pb.GetTrafficHistoryResponse {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), view.TrafficTimeout)
			defer cancel()
			res, _ := pb.NewStatisticsServiceClient(conn).GetTrafficHistory(ctx,
				&pb.GetTrafficHistoryRequest{Duration: durationpb.New(span), Total: true})
			return res
		})}
		t.byScope[scope] = h
	}
	t.mu.Unlock()
	return h.read()
}
