package web

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const (
	historyEvery = 10 * time.Second
	// recent is the time of which all moments are kept. Of the rest of a day there is one for each slot, so that a pool takes 10 kB.
	recent = int64(3600)
	day    = 24 * int64(3600)
	slot   = int64(300)
)

// moment is what a pool was like.
type moment struct {
	at              uint32 // in seconds since 1970
	wanted, serving int32
	load            float32 // in droplets that it would use fully; negative if it is not known
}

func (m moment) time() time.Time { return time.Unix(int64(m.at), 0) }

func momentOf(now time.Time, p *pb.Pool) moment {
	return moment{uint32(now.Unix()), p.GetDesired(), max(0, p.GetServing()-p.GetUnhealthy()), loadOf(p.GetScalingDecision())}
}

// history has the last day of each pool, as this node has seen it.
type history struct {
	mu    sync.Mutex
	pools map[string][]moment
}

func (h *history) add(now time.Time, pools []*pb.Pool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	next := make(map[string][]moment, len(pools))
	for _, p := range pools {
		former := int64(0)
		all := slices.DeleteFunc(h.pools[p.GetName()], func(m moment) bool {
			age, begun := now.Unix()-int64(m.at), int64(m.at)/slot
			isSpare := age > recent && begun == former
			former = begun
			return isSpare || age > day
		})
		next[p.GetName()] = append(all, momentOf(now, p))
	}
	h.pools = next
}

// since returns what is known of a pool from then on, which goes back further than this agent if its autoscaler has changed the size.
// The caller must be one who sees the pool.
func (h *history) since(then time.Time, pool string, changes []*pb.ScalingDecision) (all []moment) {
	h.mu.Lock()
	own := slices.Clone(h.pools[pool])
	h.mu.Unlock()
	for _, c := range changes {
		m := moment{uint32(c.GetTime().GetSeconds()), c.GetDesired(), c.GetServing(), loadOf(c)}
		if len(own) == 0 || m.at < own[0].at {
			all = append(all, m)
		}
	}
	return slices.DeleteFunc(append(all, own...), func(m moment) bool { return m.time().Before(then) })
}

// sizeTimeline draws a pool's size. It returns nil while there is less than a line to draw.
func sizeTimeline(moments []moment) *timeline {
	if len(moments) < 2 {
		return nil
	}
	serving, desired := series{Label: "serving", Class: "blue"}, series{Label: "desired", Class: "gray dashed"}
	load := series{Label: "load at last decision", Class: "amber"}
	var periods []period
	for i, m := range moments {
		periods = append(periods, period{m.time(), moments[min(i+1, len(moments)-1)].time()})
		serving.values = append(serving.values, float64(m.serving))
		desired.values = append(desired.values, float64(m.wanted))
		load.values = append(load.values, float64(m.load))
		if m.load < 0 {
			load.values[i] = math.NaN()
		}
	}

	c := chart{Title: "Droplets", Series: []series{serving, desired}}
	if slices.ContainsFunc(moments, func(m moment) bool { return m.load >= 0 }) {
		c.Series = append(c.Series, load)
	}
	return newTimeline(periods, moments[len(moments)-1].time(), []chart{c})
}

// loadOf is a pool's load in droplets that it would use fully.
func loadOf(d *pb.ScalingDecision) float32 {
	isKnown := slices.ContainsFunc(d.GetLoads(), func(l *pb.ScalingLoad) bool { return l.GetCapacity() > 0 && l.GetError() == "" })
	switch {
	case !isKnown:
		return -1
	case d.GetUnit() != "" && d.GetCapacity() > 0: // of a pool with variants
		return float32(d.GetLoad() * float64(d.GetSize()) / float64(d.GetCapacity()))
	}
	return float32(d.GetLoad())
}

// Run remembers the size of each pool until ctx ends.
func (p *Page) Run(ctx context.Context) error {
	tick := time.NewTicker(historyEvery)
	defer tick.Stop()
	for {
		p.history.add(p.Now(), p.Sizes())
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}
