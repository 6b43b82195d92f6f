package simulation

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
)

// cloudFaults are what happens to droplets, and at DigitalOcean.
var cloudFaults = []kind{
	{6, func(w *world) (string, func()) {
		id := w.anyDroplet()
		if id == 0 {
			return "", nil
		}
		return fmt.Sprintf("the app of droplet %d ends", id), func() {
			w.ended = append(w.ended, id)
			w.excuse()                           // until HAProxy has found out, others may leave
			_ = w.Cloud.KillApp(w.Context(), id) // it may be gone
		}
	}},
	{3, func(w *world) (string, func()) {
		id, d := w.anyDroplet(), w.span()
		if id == 0 {
			return "", nil
		}
		return fmt.Sprintf("droplet %d is unhealthy for %s", id, d), func() { w.sicken(id, d) }
	}},
	{3, func(w *world) (string, func()) {
		d := time.Minute + w.span()
		if w.anyDroplet() == 0 {
			return "", nil
		}
		return fmt.Sprintf("scale %s=1, and what stays is unhealthy for %s", w.target.name, d), func() {
			w.scale(w.target, 1)
			w.sleep(time.Second)
			for _, stays := range w.State().PoolDroplets(w.target.name) {
				if stays.Phase == inventory.Serving {
					w.sicken(int(stays.ID), d)
				}
			}
		}
	}},
	{3, func(w *world) (string, func()) {
		id := w.anyDroplet()
		if id == 0 {
			return "", nil
		}
		return fmt.Sprintf("somebody deletes droplet %d at DigitalOcean", id), func() {
			w.excuse()
			if errors.Is(w.DeleteDroplet(id), context.DeadlineExceeded) { // the call may get a fault itself
				w.mu.Lock()
				defer w.mu.Unlock()
				w.foreignDeletes[id] = time.Now()
			}
		}
	}},
	{3, func(w *world) (string, func()) {
		n, b := 1+w.random.IntN(3), []dosim.Behaviour{{NoApp: true}, {NeverBoot: true}, {Unhealthy: true}}[w.random.IntN(3)]
		return fmt.Sprintf("the next %d droplets do not work", n), func() { w.must(w.Cloud.NextCreates(w.Context(), n, b)) }
	}},
	{12, func(w *world) (string, func()) {
		calls := []struct{ method, path string }{{"POST", "/v2/droplets"}, {"DELETE", "/v2/droplets/*"}, {"GET", "/v2/droplets"}, {"", ""},
			{"GET", "/v2/droplets/*"}, {"POST", "/v2/reserved_ips/**"}}
		call := calls[w.random.IntN(len(calls))]
		f := dosim.Fault{Method: call.method, Path: call.path, Count: 1 + w.random.IntN(3)}
		f.Kind = []string{dosim.FaultError, dosim.FaultHang, dosim.FaultReset, dosim.FaultLatency}[w.random.IntN(4)]
		switch f.Kind {
		case dosim.FaultError:
			f.Status = []int{429, 500, 503}[w.random.IntN(3)]
		case dosim.FaultLatency:
			if w.isCloudSlow() { // delays add up, and doproxy counts on a create taking effect within a minute
				return "", nil
			}
			f.Latency = dosim.Duration(time.Duration(1+w.random.IntN(40)) * time.Second) // beyond the client's patience
		case dosim.FaultReset:
			f.When = []string{dosim.Before, dosim.After}[w.random.IntN(2)]
		}
		return fmt.Sprintf("%d calls %s %s: %s %s %d", f.Count, f.Method, f.Path, f.Kind, f.When, f.Status), func() { w.set(f) }
	}},
	{4, func(w *world) (string, func()) {
		return w.loseCreate("lists of droplets lack their tags", listsWithoutTags)
	}},
	{4, func(w *world) (string, func()) {
		single := dosim.Fault{Path: "/v2/droplets/*", Omit: []string{"droplet.tags"}}
		return w.loseCreate("all answers about droplets lack their tags", listsWithoutTags, single)
	}},
	{4, func(w *world) (string, func()) {
		if w.countListed() == 0 { // nothing would show that the lists are wrong
			return "", nil
		}
		return w.loseCreate("lists of droplets are empty", emptyLists)
	}},
}

// noteForeignDeletes gives HAProxy its usual time to notice a deleted droplet, from the moment at which a delayed call takes effect.
func (w *world) noteForeignDeletes() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, timedOut := range w.foreignDeletes {
		if time.Since(timedOut) > callLife {
			delete(w.foreignDeletes, id)
		} else if !slices.ContainsFunc(w.ExistingDroplets(), func(d dosim.DropletView) bool { return d.ID == id }) {
			delete(w.foreignDeletes, id)
			w.excusedUntil, w.reached[LateForeignDelete] = time.Now().Add(checkTime), true
		}
	}
}

// isCloudSlow says whether calls to DigitalOcean are yet to be delayed.
func (w *world) isCloudSlow() bool {
	faults, err := w.Cloud.Faults(w.Context())
	w.must(err)
	return slices.ContainsFunc(faults, func(f dosim.Fault) bool { return f.Kind == dosim.FaultLatency })
}

// sicken has a droplet fail its health checks for some time.
func (w *world) sicken(id int, d time.Duration) {
	set := func(isUnhealthy bool) {
		_, _ = w.Cloud.SetDroplet(w.Context(), id, dosim.DropletChange{Unhealthy: &isUnhealthy}) // it may be gone
	}
	w.excuse()
	w.mu.Lock()
	w.sickened[id] = time.Now()
	w.mu.Unlock()
	set(true)
	w.endAfter(d, fmt.Sprintf("droplet %d is healthy", id), func() { set(false) })
}

// loseCreate has a create get no answer, and DigitalOcean tell untruths until long after it is safe to look for its droplet.
func (w *world) loseCreate(what string, edits ...dosim.Fault) (string, func()) {
	d := time.Duration(45+w.random.IntN(90)) * time.Second
	return fmt.Sprintf("a create gets no answer, and %s for %s", what, d), func() {
		w.set(dosim.Fault{Method: http.MethodPost, Path: "/v2/droplets", Kind: dosim.FaultReset, When: dosim.After, Count: 1})
		for _, f := range edits {
			id := w.editAnswers(f, 0)
			w.endAfter(d, "answers at "+f.Path+" are right", func() { _ = w.Cloud.ClearFault(w.Context(), id) })
		}
		w.create(w.target, 1)
	}
}

// countListed returns how many droplets a list must have.
func (w *world) countListed() (n int) {
	for _, d := range w.records(w.State()) {
		if d.Phase == inventory.Serving && time.Since(d.Since) > time.Minute {
			n++
		}
	}
	return n
}

// set sets a fault at DigitalOcean, and returns its id.
func (w *world) set(f dosim.Fault) string {
	f, err := w.Cloud.SetFault(w.Context(), f)
	w.must(err)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.hasThrottled = w.hasThrottled || f.Status == http.StatusTooManyRequests
	return f.ID
}

// anyDroplet is the id of one that serves; 0 if there are less than two: clients would be without one.
func (w *world) anyDroplet() int {
	droplets := w.State().PoolDroplets(w.target.name)
	w.mu.Lock()
	defer w.mu.Unlock()
	var ids []int
	for _, d := range droplets {
		if _, answers := w.serving[int(d.ID)]; answers && d.Phase == inventory.Serving {
			ids = append(ids, int(d.ID))
		}
	}
	if len(ids) < 2 {
		return 0
	}
	return ids[w.random.IntN(len(ids))]
}
