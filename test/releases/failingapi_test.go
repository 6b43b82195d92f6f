package releases_test

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

const serverError = "status 500: Server was unable to give you a response"

// failCalls makes a kind of call get status 500, and returns the function that ends that.
func (s site) failCalls(method, path, when string) (end func()) {
	s.t.Helper()
	return s.inject(dosim.Fault{
		Method: method, Path: path, When: when, Kind: dosim.FaultError, Message: "Server was unable to give you a response.",
	})
}

func (s site) inject(f dosim.Fault) (end func()) {
	s.t.Helper()
	f, err := s.Cloud.SetFault(s.Context(), f)
	s.check(err)
	return func() { s.check(s.Cloud.ClearFault(s.Context(), f.ID)) }
}

func (s site) failCreates() (end func()) {
	return s.failCalls(http.MethodPost, "/v2/droplets", dosim.Before)
}

func (s site) countCreateCalls() int {
	s.t.Helper()
	calls, err := s.Cloud.Calls(s.Context())
	s.check(err)
	return calls.Of(http.MethodPost, "/v2/droplets")
}

func (s site) limitCreates(perHour string) {
	s.t.Helper()
	s.expect(0, "apply -f "+s.file("limits: {creates_hourly: "+perHour+"}\n"))
}

func (s site) shopDroplets() []dosim.DropletView {
	return slices.DeleteFunc(s.ExistingDroplets(), func(d dosim.DropletView) bool { return !slices.Contains(d.Tags, "is-shop") })
}

func (s site) wantDroplets(want int) {
	s.t.Helper()
	if got := len(s.shopDroplets()); got != want {
		s.t.Errorf("got %d droplets at DigitalOcean, want %d", got, want)
	}
}

//test:tier core
func TestFailingCreatesAreReportedAndUseUpNoLimit(t *testing.T) {
	run(t, shop("min: 1, max: 30"), func(s site) {
		end := s.failCreates()
		s.expect(7, "scale shop=21 --timeout 3m", serverError)
		s.expect(0, "status", "health: warning", serverError, "status.digitalocean.com")
		s.expect(0, "events shop --since 1h", "cloud.unavailable", serverError)

		time.Sleep(40 * time.Minute)
		end()
		s.expect(0, "scale shop=21 --timeout 7m")
		s.expect(0, "status", "health: healthy", "21 of 100")
		s.wantDroplets(21)
	})
}

func TestFailingCreatesBackOff(t *testing.T) {
	run(t, shop("min: 1, max: 3"), func(s site) {
		end := s.failCreates()
		s.expect(0, "scale shop=2 --no-wait")
		time.Sleep(time.Hour)
		before := s.countCreateCalls()
		time.Sleep(time.Hour)
		if got := s.countCreateCalls() - before; got < 11 || got > 12 {
			s.t.Errorf("got %d creates in the second hour, want one every 5 minutes", got)
		}

		end()
		s.expect(0, "scale shop=2")
		s.wantDroplets(2)
	})
}

func TestFailingCreatesStayReportedAfterARestart(t *testing.T) {
	run(t, shop("min: 1, max: 2"), func(s site) {
		end := s.failCreates()
		s.expect(7, "scale shop=2 --timeout 3m", serverError)
		s.Nodes[0].TryRestart()
		for range 20 {
			time.Sleep(10 * time.Second)
			s.wantMatch("status", s.expect(0, "status"), "problem: warning cloud.unavailable.*"+serverError)
		}

		end()
		s.expect(0, "scale shop=2")
		s.expect(0, "status", "health: healthy")
	})
}

func TestInheritedFailureExpiresWhileALimitHoldsTheRetry(t *testing.T) {
	run(t, shop("min: 1, max: 2"), func(s site) {
		end := s.failCreates()
		s.expect(7, "scale shop=2 --timeout 3m", serverError)
		s.expect(0, "apply -f "+s.file("limits: {droplets: 1}\n"))
		end()
		s.Nodes[0].TryRestart()

		time.Sleep(10 * time.Minute)
		s.wantOmitted("status", "warning cloud.unavailable")
		s.wantDroplets(1)
	})
}

func TestOneFailedCreateIsNoProblem(t *testing.T) {
	run(t, shop("min: 1, max: 30"), func(s site) {
		s.inject(dosim.Fault{Method: http.MethodPost, Path: "/v2/droplets", Kind: dosim.FaultError, Count: 2})
		s.expect(0, "scale shop=21") // its two concurrent calls fail
		s.wantOmitted("events --since 1h", "cloud.unavailable")
	})
}

func TestScalingInEndsFailingCreatesAndReturnsTheirLimit(t *testing.T) {
	run(t, shop("min: 1, max: 5"), func(s site) {
		s.limitCreates("5")
		end := s.failCreates()
		s.expect(7, "scale shop=5 --timeout 3m", serverError)
		s.expect(0, "scale shop=1")
		s.expect(0, "status", "health: healthy")

		end()
		s.expect(0, "scale shop=5 --timeout 3m")
	})
}

func TestDownPoolNamesFailingCreates(t *testing.T) {
	for name, test := range map[string]struct {
		fault dosim.Fault
		want  string
	}{
		"server error": {dosim.Fault{Kind: dosim.FaultError, Status: http.StatusInternalServerError}, "status 500"},
		"Cloudflare":   {dosim.Fault{Kind: dosim.FaultForeign, Status: http.StatusForbidden, Answer: "<html>blocked</html>"}, "status 403.*Cloudflare"},
		"no response":  {dosim.Fault{Kind: dosim.FaultHang, When: dosim.Before}, "deadline exceeded"},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 1"), func(s site) {
				test.fault.Method = http.MethodPost
				test.fault.Path = "/v2/droplets"
				end := s.inject(test.fault)
				s.check(s.DeleteDroplet(s.shopDroplets()[0].ID))
				time.Sleep(4 * time.Minute)
				output, _ := s.try("status")
				s.wantMatch("status", output, `critical.*shop.*`+test.want)

				end()
				time.Sleep(6 * time.Minute)
				s.wantList("serving", s.serving(), "v1")
			})
		})
	}
}

func TestLimitStopsALoopThatBuysDropletsDespiteErrors(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.limitCreates("4")
		s.failCalls(http.MethodPost, "/v2/droplets", dosim.After)
		bought := 0
		for range 50 {
			for _, d := range s.shopDroplets() {
				bought++
				s.check(s.DeleteDroplet(d.ID))
			}
			time.Sleep(time.Minute)
		}
		if bought != 4 {
			s.t.Errorf("got %d droplets in an hour, want 4", bought)
		}
	})
}

func TestOtherFailingCallsAreReported(t *testing.T) {
	run(t, shop("min: 1, max: 2"), func(s site) {
		s.expect(0, "scale shop=2")
		end := s.failCalls(http.MethodDelete, "/v2/droplets/*", dosim.Before)
		s.expect(0, "scale shop=1 --no-wait")
		time.Sleep(20 * time.Second)
		s.wantMatch("status", s.expect(0, "status"), "problem: warning cloud.call_failing.*deleting droplet.*"+serverError)

		end()
		s.expect(0, "scale shop=1")
		time.Sleep(time.Second)
		s.expect(0, "status", "health: healthy")
	})
}

func TestDeployNamesARevokedTokenAfterARestart(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		s.inject(dosim.Fault{Kind: dosim.FaultError, Status: http.StatusUnauthorized})
		s.Nodes[0].TryRestart()
		s.Leader()
		s.expect(4, "deploy shop shop:v2 --timeout 75s", "token")
		output, _ := s.try("rollout status shop")
		s.wantMatch("rollout status", output, "token")
	})
}

func TestFailingScopeCheckBacksOff(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.failCalls(http.MethodGet, "/v2/sizes", dosim.Before)
		s.Nodes[0].TryRestart()
		time.Sleep(30 * time.Minute)
		before, err := s.Cloud.Calls(s.Context())
		s.check(err)

		time.Sleep(30 * time.Minute)
		after, err := s.Cloud.Calls(s.Context())
		s.check(err)
		if got := after.Total - before.Total; got > 300 {
			s.t.Errorf("got %d calls in 30 minutes, want at most 300", got)
		}
	})
}
