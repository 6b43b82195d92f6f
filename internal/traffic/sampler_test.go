package traffic

import (
	"log/slog"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

// sampledPool is a collector whose only pool is web.
type sampledPool struct {
	t         *testing.T
	collector *Collector
	state     *inventory.State
	oneIn     map[string]int
}

func newSampledPool(t *testing.T) *sampledPool {
	t.Helper()
	s := &sampledPool{t: t, state: inventory.NewState(), oneIn: map[string]int{}}
	s.state.Pools.Set("web", &inventory.Pool{})
	s.collector = New(Options{
		HAProxy: loggingHAProxy{samplingHAProxy: samplingHAProxy{oneIn: s.oneIn}},
		State:   func() *inventory.State { return s.state },
		Dir:     t.TempDir(),
		Logger:  slog.New(slog.DiscardHandler),
	})
	s.collector.state = s.state
	s.collector.meter.last = &haproxy.Traffic{At: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)}
	t.Cleanup(s.collector.history.close)
	return s
}

// serve collects a period for each rate of requests per second, and returns HAProxy's sampling after each.
func (s *sampledPool) serve(rates ...int64) (oneIn []int) {
	for _, rate := range rates {
		last := s.collector.meter.last
		s.collector.collect(s.t.Context(), haproxy.Sample{Traffic: &haproxy.Traffic{
			At:    last.At.Add(5 * time.Second),
			Pools: map[string]haproxy.TrafficCounts{"web": {Requests: last.Pools["web"].Requests + 5*rate}},
		}})
		oneIn = append(oneIn, s.oneIn["web"])
	}
	return oneIn
}

func TestSamplingFallsByHalf(t *testing.T) {
	for name, test := range map[string]struct {
		rates []int64
		want  []int
	}{
		"bursts":       {[]int64{1200, 0, 1200, 0, 0, 1200}, []int{6, 3, 6, 3, 2, 6}},
		"less traffic": {[]int64{10_000, 2000, 2000, 2000, 2000}, []int{50, 25, 13, 10, 10}},
		"no traffic":   {[]int64{10_000, 0, 0, 0, 0, 0, 0, 0}, []int{50, 25, 13, 7, 4, 2, 1, 1}},
	} {
		if diff := cmp.Diff(test.want, newSampledPool(t).serve(test.rates...)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestSamplingFallsImmediatelyForReaders(t *testing.T) {
	canary := &inventory.Rollout{Phase: inventory.RolloutCanary}
	shifting := &inventory.Pool{Shift: &inventory.Shift{Steps: []inventory.SplitWeights{{"web": 100}}}}
	shifting.Name = "web"
	shifting.Backend.Routes = []inventory.Route{{Split: true}}

	for name, test := range map[string]struct {
		start func(*sampledPool)
		want  int
	}{
		"followed": {func(s *sampledPool) { s.collector.sampler.selectPools(t.Context(), []string{"web"}, true) }, 1},
		"canary":   {func(s *sampledPool) { s.state.Rollouts.Set("web", canary) }, canaryOneIn},
		"analyzed": {func(s *sampledPool) { s.state.Pools.Set("web", shifting) }, 1},
	} {
		s := newSampledPool(t)
		s.serve(10_000)
		test.start(s)
		if got := s.serve(10_000)[0]; got != test.want {
			t.Errorf("%s: got one line in %d, want one in %d", name, got, test.want)
		}
	}
}
