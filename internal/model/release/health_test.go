package release

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/inventory"
)

// exit records that the containers of a pool's new droplets have restarted, too quickly for a health check to notice.
func (w *world) exit(pool string) {
	for _, d := range w.droplets(pool) {
		if IsNew(w.st, w.rollout(pool), d) {
			w.commit(RecordExits(w.st, w.pool(pool), d, []time.Time{w.now}, 1, nil, w.now))
		}
	}
}

func TestOutageOutlastsRestartsOfNewDroplet(t *testing.T) {
	w := newWorld()
	w.deploy()
	w.commit(Follow(w.st, w.pool("jobs"), w.now))
	w.commit(Writes{Pool: WithoutHold(w.pool("jobs"))})
	w.addServing("web")
	w.addServing("jobs")
	r := *w.rollout("jobs")
	r.Outage = &inventory.RolloutOutage{Since: w.now, Reason: string(Unhealthy)}
	w.commit(Writes{Rollout: &r})
	w.exit("jobs")

	for range 8 {
		o := Observation{Now: w.now, Clock: exactClock{}, State: w.st, Pool: w.pool("jobs"), Rollout: w.rollout("jobs")}
		for _, d := range w.droplets("jobs") {
			if IsNew(w.st, o.Rollout, d) {
				o.Droplets = append(o.Droplets, Droplet{Droplet: d, Health: inventory.Up})
			} else {
				o.Droplets = append(o.Droplets, Droplet{Droplet: d, IsOutdated: true, Health: inventory.Down, WasDown: true})
			}
		}
		w.commit(Advance(o).Writes)
		if got, want := w.state("jobs"), SharedOutage; got != want {
			t.Fatalf("got state %s, want %s", got, want)
		}
		w.now = w.now.Add(2 * trial.Interval)
		w.exit("jobs")
	}
}

func TestExitRestartsMinHealthyTimeOfCrashedDroplet(t *testing.T) {
	w := newWorld()
	w.deploy()
	d := w.addServing("web")
	r := *w.rollout("web")
	r.Crashes = map[string]inventory.Crash{d.Name: {IsFatal: true}}
	w.commit(Writes{Rollout: &r})

	w.exit("web")
	if got, _ := HealthySince(w.rollout("web"), d); !got.Equal(w.now) {
		t.Errorf("got healthy since %s, want %s", got, w.now)
	}
}
