package releases_test

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

const (
	lostBroker    = "Cannot connect to the broker. Trying again in 2 seconds"
	neverConnects = 1000 * time.Hour
)

func connectsAfter(delay time.Duration) dosim.Behaviour {
	return dosim.Behaviour{Container: dosim.ContainerBehaviour{ConnectAfter: dosim.Duration(delay), Log: lostBroker}}
}

func TestWorkerThatCannotReachItsQueueReplacesNone(t *testing.T) {
	run(t, shop("min: 1")+jobs("min: 2"), func(s site) {
		s.script("jobs", "v2", connectsAfter(neverConnects))
		s.expect(5, "deploy shop shop:v2", "has not connected", "rollout.guard", lostBroker)
		time.Sleep(2 * time.Minute)
		s.wantList("workers", s.running("jobs"), "v1", "v1")

		s.script("jobs", "v3", connectsAfter(neverConnects))
		s.expect(0, "deploy shop shop:v3 --skip-guard")
		s.wantList("workers", s.running("jobs"), "v3", "v3")
	})
}

//test:tier core
func TestSingleCopyWorkerMustConnect(t *testing.T) {
	single := strings.Replace(worker("v1", "command: [work]"), "min: 1", "min: 1, rollout: {max_surge: 0, max_unavailable: 1}", 1)
	run(t, single, func(s site) {
		s.script("jobs", "v2", connectsAfter(neverConnects))
		s.expect(4, "deploy jobs shop:v2", "has not connected", "doproxy rollback jobs")
		s.expect(0, "rollback jobs")
		s.wantList("workers", s.running("jobs"), "v1")

		s.expect(0, "deploy jobs shop:v3")
		s.wantList("workers", s.running("jobs"), "v3")
	})
}

func TestQueueOutageDecidesNoRelease(t *testing.T) {
	for name, test := range map[string]struct {
		next    time.Duration
		running string
	}{
		"a good release": {0, "v2"},
		"a bad release":  {neverConnects, "v1"},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, worker("v1", "command: [work]"), func(s site) {
				s.script("jobs", "v1", connectsAfter(neverConnects))
				s.script("jobs", "v2", connectsAfter(neverConnects))
				s.expect(0, "deploy jobs shop:v2 --no-wait")
				time.Sleep(4 * time.Minute)
				s.wantList("workers during the outage", s.running("jobs"), "v1", "v2")

				s.script("jobs", "v2", connectsAfter(test.next))
				time.Sleep(5 * time.Second)
				s.script("jobs", "v1", connectsAfter(0))
				time.Sleep(2 * time.Minute)
				s.wantList("workers", s.running("jobs"), test.running)
			})
		})
	}
}

func TestResumedWorkerMustStillConnect(t *testing.T) {
	run(t, worker("v1", "command: [work]"), func(s site) {
		s.script("jobs", "v2", connectsAfter(neverConnects))
		s.expect(4, "deploy jobs shop:v2", "has not connected")
		s.expect(4, "rollout resume jobs", "has not connected")
		time.Sleep(time.Minute)
		s.wantList("workers", s.running("jobs"), "v1")

		unguarded := strings.Replace(worker("v2", "command: [work]"), "min: 1", "min: 1, rollout: {guard: none}", 1)
		s.expect(0, "apply --no-wait -f "+s.file("pools:\n"+unguarded))
		s.expect(0, "rollout resume jobs")
		s.wantList("workers", s.running("jobs"), "v2")
	})
}

func TestConnectionsNeedAComparison(t *testing.T) {
	for name, test := range map[string]struct {
		old, next dosim.Behaviour
		command   string
	}{
		"a slow start":           {next: connectsAfter(90 * time.Second), command: "[work]"},
		"a new command":          {next: connectsAfter(neverConnects), command: "[schedule]"},
		"no connection before":   {connectsAfter(neverConnects), connectsAfter(neverConnects), "[work]"},
		"a connection on demand": {connectsAfter(40 * time.Second), connectsAfter(neverConnects), "[work]"},
		"an old unit":            {dosim.Behaviour{Container: dosim.ContainerBehaviour{FirstUnit: true}}, connectsAfter(neverConnects), "[work]"},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, worker("v3", "command: [first]"), func(s site) {
				s.script("jobs", "v1", test.old)
				s.expect(0, "apply -f "+s.file("pools:\n"+worker("v1", "command: [work]")))
				s.script("jobs", "v2", test.next)
				output := s.expect(0, "apply -f "+s.file("pools:\n"+worker("v2", "command: "+test.command)))
				s.wantNone(output, "crash", lostBroker)
				s.wantList("workers", s.running("jobs"), "v2")
			})
		})
	}
}
