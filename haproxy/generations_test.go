package haproxy_test

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/inventory"
)

// newCanaryRig is a counting rig whose pool has a canary: two servers of generation 1 and one of generation 2.
func newCanaryRig(t *testing.T) (r *rig, stable []*app, canary *app) {
	r, first := newCountingRig(t)
	stable, canary = []*app{first, newApp(t, "www-2")}, newApp(t, "www-3")
	backend := &r.cfg.Backends[0]
	backend.Servers, backend.LogResponses = nil, true
	for _, a := range append(stable, canary) {
		backend.Servers = append(backend.Servers, a.server(100))
		backend.Servers[len(backend.Servers)-1].Generation = 1
	}
	backend.Servers[2].Generation = 2
	r.cfg.Canaries = r.cfg.Counted
	return r, stable, canary
}

func total(s inventory.PoolSample) (sum inventory.GenerationSample) {
	sum.ResponseTimes = inventory.ResponseTimes{}
	for _, g := range s.Generations {
		sum.Requests += g.Requests
		sum.ServerErrors += g.ServerErrors
		sum.ResponseTimes.Merge(g.ResponseTimes)
	}
	return sum
}

// TestGenerationsSurviveReloads: whoever reloads HAProxy, each request counts once, for the generation that answered it, and
// so does the time that it took.
//
//test:race
func TestGenerationsSurviveReloads(t *testing.T) {
	t.Parallel()
	r, stable, canary := newCanaryRig(t)
	r.cfg.Global.Log = "stderr" // then no line is left out
	canary.errors.Store(5)
	canary.slow.Store(int64(40 * time.Millisecond))
	r.start()
	r.apply()
	r.answers("www-1")
	r.counted("the first request", func(s inventory.PoolSample) bool { return total(s).ResponseTimes.Count() > 0 && s.InFlight == 0 })
	stop := r.load(8)
	time.Sleep(300 * time.Millisecond)
	for range 2 {
		r.reload()
		time.Sleep(300 * time.Millisecond)
	}
	if err := runtime.NewMaster(r.managed.MasterSocket).Reload(t.Context()); err != nil {
		t.Fatal(err)
	}
	time.Sleep(500 * time.Millisecond)
	_, failed := stop()
	for _, err := range failed {
		if err.Error() != "status 500" {
			t.Fatal(err)
		}
	}
	old, now := stable[0].served.Load()+stable[1].served.Load(), canary.served.Load()
	succeeded := now - int64(len(failed))
	sample := r.counted(fmt.Sprintf("%d and %d requests, %d errors", old, now, len(failed)), func(s inventory.PoolSample) bool {
		a, b := s.Generations[1], s.Generations[2]
		return a.Requests == old && b.Requests == now && a.ServerErrors == 0 && b.ServerErrors == int64(len(failed)) &&
			a.ResponseTimes.Count() == old && b.ResponseTimes.Count() == succeeded
	})
	if a, b := sample.Generations[1].ResponseTimes.Quantile(0.5), sample.Generations[2].ResponseTimes.Quantile(0.1); b < 35*time.Millisecond || a > b {
		t.Errorf("half of the stable droplets' answers took up to %s, a tenth of the canary's up to %s, which adds 40ms to each", a, b)
	}
	if got := sample.Generations[2].FailingPaths; len(got) != 1 || got["/load"] == 0 {
		t.Errorf("the canary's failing paths are %v, want only /load", got)
	}
	if got := sample.Generations[1].FailingPaths; len(got) > 0 {
		t.Errorf("the stable droplets' failing paths are %v, want none", got)
	}
	time.Sleep(3 * r.options.StatsInterval)
	if later := total(r.sync.Sample().Pools["web"]); later.Requests != old+now || later.ResponseTimes.Count() != old+succeeded {
		t.Errorf("%d requests were counted, and later %+v", old+now, later)
	}
}

// TestServerWithoutAnswers: connections that a server refuses and those that it breaks off count against it, also where
// another server answers the request.
func TestServerWithoutAnswers(t *testing.T) {
	t.Parallel()
	r, _, canary := newCanaryRig(t)
	r.cfg.Backends[0].CheckInter, r.cfg.Backends[0].CheckFall = time.Second, 100 // it stays up for HAProxy
	r.start()
	r.apply()
	r.awaitUp("www-3")
	r.answers("www-3")
	canary.close()
	stop := r.load(2)
	r.counted("connect errors of the canary", func(s inventory.PoolSample) bool {
		return s.Generations[2].ConnectErrors > 20 && s.Generations[1].ConnectErrors == 0
	})
	if sent, failed := stop(); len(failed) > 0 {
		t.Errorf("%d of %d requests failed: %v", len(failed), sent, failed[0])
	}
	if s := r.sync.Sample().Pools["web"].Generations[2]; s.ConnectErrors > s.Requests {
		t.Errorf("more errors than tries: %+v", s)
	}
}

// TestResponsesWithLogFormats: response times are read whatever the operator logs, if the template logs them; without them
// requests count all the same.
func TestResponsesWithLogFormats(t *testing.T) {
	t.Parallel()
	const own = "    log ring@doproxy_responses len 1340 format rfc5424 local0\n"
	for name, test := range map[string]struct {
		log     string
		changes []string
		isTimed bool
	}{
		"no log":         {"", nil, true},
		"log":            {"stderr", nil, true},
		"format with it": {"stderr", []string{"    option httplog", `    log-format "%HM %b/%s %TR/%Tw/%Tc/%Tr/%Ta %ST %HU"`}, true},
		"another format": {"stderr", []string{"    option httplog", `    log-format "%HM %HU"`}, false},
		"structured data": {"stderr", []string{
			"    option httplog", "    log-format \"%HM %HU\"", "log-format-sd %[var(txn.pool)]", `log-format-sd "%b/%s %TR/%Tw/%Tc/%Tr/%Ta %ST"`,
		}, true},
		"no line for it": {"", []string{own, ""}, false},
	} {
		t.Run(name, func(t *testing.T) {
			r, _, _ := newCanaryRig(t)
			r.cfg.Global.Log = test.log
			r.template(edited(test.changes...))
			r.start()
			r.apply()
			r.answers("www-1")
			for range 20 {
				if _, err := r.get("/x"); err != nil {
					t.Fatal(err)
				}
			}
			s := r.counted("20 requests", func(s inventory.PoolSample) bool {
				return total(s).Requests > 20 && (!test.isTimed || total(s).ResponseTimes.Count() == total(s).Requests)
			})
			if n := total(s).ResponseTimes.Count(); !test.isTimed && n > 0 {
				t.Errorf("there are %d response times", n)
			}
		})
	}
}

// TestCanaryEnds: figures of generations come and go without a reload.
//
//test:race
func TestCanaryEnds(t *testing.T) {
	t.Parallel()
	r, _, _ := newCanaryRig(t)
	r.cfg.Canaries = nil
	r.start()
	r.apply()
	r.answers("www-1")
	if s := r.counted("a request", func(s inventory.PoolSample) bool { return s.Requests > 0 }); s.Generations != nil {
		t.Errorf("there is no canary, and %+v", s)
	}
	pid := r.sync.Status().PID
	r.cfg.Canaries = r.cfg.Counted
	r.apply()
	r.counted("both generations", func(s inventory.PoolSample) bool { return len(s.Generations) == 2 })
	r.cfg.Canaries = nil
	r.apply()
	r.counted("no generation", func(s inventory.PoolSample) bool { return s.Generations == nil })
	if now := r.sync.Status().PID; now != pid {
		t.Error("HAProxy was reloaded for that")
	}
}

// awaitRequests waits for more than n requests, in steps, so that it fails if they stop and not if the machine is slow.
func (r *rig) awaitRequests(n int64) (sample inventory.PoolSample) {
	r.t.Helper()
	for total(sample).Requests <= n {
		next := min(n, total(sample).Requests+500)
		sample = r.counted(fmt.Sprint(next, " requests"), func(s inventory.PoolSample) bool { return total(s).Requests > next })
	}
	return sample
}

// TestReaderHangs: requests do not wait for somebody who reads the log and hangs, and the log goes on when that one has gone.
//
//test:race
func TestReaderHangs(t *testing.T) {
	t.Parallel()
	r, _, _ := newCanaryRig(t)
	r.cfg.Global.Log = "stderr" // then no line is left out
	r.start()
	r.apply()
	r.answers("www-1")
	reader, err := net.Dial("unix", r.cfg.Global.AdminSocket)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if _, err := fmt.Fprintf(reader, "%s -w\n", runtime.ShowResponseLog(runtime.ResponseLogs[0])); err != nil {
		t.Fatal(err)
	}
	stop := r.load(8)
	r.awaitRequests(5000) // some 800 kB of log
	if _, failed := stop(); len(failed) > 0 {
		t.Fatal(failed[0])
	}
	reader.Close()
	time.Sleep(3 * r.options.StatsInterval)
	before := r.sync.Sample().Pools["web"]
	r.eventually("response times after that", func() error {
		if _, err := r.get("/x"); err != nil {
			return err
		}
		if now := total(r.sync.Sample().Pools["web"]); now.ResponseTimes.Count() <= total(before).ResponseTimes.Count()+100 {
			return fmt.Errorf("there were %d, and are %d", total(before).ResponseTimes.Count(), now.ResponseTimes.Count())
		}
		return nil
	})
}

// TestBusyPoolLogsAShare: a busy pool is no longer logged whole where doproxy alone reads the log.
func TestBusyPoolLogsAShare(t *testing.T) {
	r, _, _ := newCanaryRig(t)
	r.start()
	r.apply()
	r.answers("www-1")
	unsampled, err := r.sync.SampleLog(t.Context(), map[string]int{"web": 8, "other": 8})
	if err != nil || len(unsampled) != 1 || unsampled[0] != "other" {
		t.Fatalf("backends without a sampling rule: %v, %v", unsampled, err)
	}
	stop := r.load(16)
	s := r.awaitRequests(2000)
	if _, failed := stop(); len(failed) > 0 {
		t.Fatal(failed[0])
	}
	if n, all := total(s).ResponseTimes.Count(), total(s).Requests; n < all/40 || n > all*3/4 {
		t.Errorf("%d of %d requests have a response time", n, all)
	}
	if _, err := r.sync.SampleLog(t.Context(), map[string]int{"web": 1}); err != nil {
		t.Fatal(err)
	}
	for range 20 {
		if _, err := r.get("/unsampled"); err != nil {
			t.Fatal(err)
		}
	}
	r.eventually("every request in the log", func() error {
		logs, err := r.sync.ReadLogs(t.Context())
		if n := strings.Count(logs[r.sync.Status().PID], "GET /unsampled "); n != 20 {
			return fmt.Errorf("%d of 20 are logged: %v", n, err)
		}
		return nil
	})
}
