// Package job decides which scheduled jobs a pool has, where they may run, and when they are due.
package job

import (
	"slices"
	"strings"
	"time"

	"github.com/adhocore/gronx"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// Serving returns the jobs and the droplets of a pool's serving release. During a rollout that is the previous release, until only
// the new one serves.
func Serving(st *inventory.State, p *inventory.Pool) ([]inventory.Job, []*inventory.Droplet) {
	t, droplets := servingRelease(st, p)
	if t.Container == nil || len(t.Container.Jobs) == 0 {
		return nil, nil
	}
	return t.Container.Jobs, droplets()
}

// ServingDroplets returns the droplets of a pool's serving release, even if it has no jobs.
func ServingDroplets(st *inventory.State, p *inventory.Pool) []*inventory.Droplet {
	_, droplets := servingRelease(st, p)
	return droplets()
}

// servingRelease returns the droplets lazily, because most pools have no jobs.
func servingRelease(st *inventory.State, p *inventory.Pool) (*inventory.Template, func() []*inventory.Droplet) {
	t, rollout := &p.Template, release.CurrentRollout(st, p)
	dropletsOf := func(t *inventory.Template) []*inventory.Droplet {
		hashes := t.Hashes()
		return slices.DeleteFunc(slices.Clone(st.PoolDroplets(p.Name)), func(d *inventory.Droplet) bool {
			// A restart outdates droplets of the same release, which count until it is complete.
			isRestarting := release.IsInProgress(rollout) && (d.TemplateHash == "" || slices.Contains(hashes, d.TemplateHash))
			return d.Phase != inventory.Serving || rollout.IsOutdated(d, hashes) && !isRestarting
		})
	}
	if g := release.Fallback(st, p); g != nil && p.Desired > 0 && (len(dropletsOf(&g.Template)) > 0 || len(dropletsOf(t)) == 0) {
		t = &g.Template
	}
	return t, func() []*inventory.Droplet { return dropletsOf(t) }
}

// Next returns a job's first due time after a time, or zero if it has no schedule.
//
// A time that a daylight saving change skips is due at the change, and one that it repeats is due only the first time. A job that runs
// in every hour keeps its interval instead. gronx errs around these changes, so each period between two of them is searched as if in UTC.
func Next(j inventory.Job, after time.Time) time.Time {
	zone, err := time.LoadLocation(j.TimeZone)
	fields := strings.Fields(j.Cron)
	if err != nil || len(fields) != 5 {
		return time.Time{}
	}
	for t := after.Truncate(time.Minute).Add(time.Minute).In(zone); ; {
		start, end := t.ZoneBounds()
		if !end.IsZero() && !end.After(t) { // Go ends leap years a day early
			end = end.Add(24 * time.Hour)
		}
		from, reached := wallClock(t), wallClock(start.Add(-time.Minute)).Add(time.Minute)
		if fields[1] != "*" && (t.Equal(start) || reached.After(from)) {
			from = reached
		}
		tick, err := gronx.NextTickAfter(j.Cron, from, true)
		switch due := t.Add(max(0, tick.Sub(wallClock(t)))); {
		case err != nil:
			return time.Time{}
		case end.IsZero() || due.Before(end):
			return due.UTC()
		}
		t = end
	}
}

func wallClock(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}
