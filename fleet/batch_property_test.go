package fleet

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control/controltest"
	"github.com/doproxy/doproxy/fleet/internal/calls"
	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/inventory"
)

// How calls about batches go wrong, beside the ways of others.
const (
	partlyDone  = "no answer, and a part of it is done"
	doneUnheard = "no answer, and it is done"
	diesAfter   = "the leader dies once it is done"
	diesBefore  = "the leader dies before it is done"
	differs     = "somebody tagged another droplet"
)

var batchFaults = map[string][]string{
	"tag batch":    {unanswered, partlyDone, doneUnheard, doneLate, refusedCall, throttledCall, diesAfter, diesBefore},
	"delete batch": {unanswered, doneUnheard, refusedCall, throttledCall, diesAfter, diesBefore, differs},
	"untag batch":  {unanswered, doneUnheard, refusedCall, throttledCall, diesAfter, diesBefore},
}

// batchCall carries out a call about a batch, or goes wrong as was drawn.
func (w *world) batchCall(kind string, do func()) error {
	w.Answer(w.Delay(10 * time.Second))
	switch fault := w.Fault(kind); fault {
	case unanswered:
		return cloud.ErrAmbiguous
	case doneUnheard, partlyDone:
		do()
		return cloud.ErrAmbiguous
	case doneLate:
		w.After(w.Delay(calls.BatchTimeout), do)
		return cloud.ErrAmbiguous
	case refusedCall:
		refused := &cloud.RefusedError{Status: 403, ID: "forbidden", Message: "the token needs tag:delete"}
		if kind == "tag batch" {
			return fmt.Errorf("%w: %w", cloud.ErrNoTag, refused)
		}
		return refused
	case throttledCall:
		return &cloud.ThrottledError{Until: w.Now.Add(20 * time.Second)}
	case differs:
		return &cloud.RefusedError{ID: cloud.BatchDiffers, Message: "droplet 7 has the tag"}
	case diesAfter, diesBefore:
		if fault == diesAfter {
			do()
		}
		w.EndTerm()
		return cloud.ErrAmbiguous
	}
	do()
	return nil
}

// TagBatch implements cloud.Batches.
func (w *world) TagBatch(_ context.Context, name string, ids []int64) error {
	if b := w.State().DeleteBatches.Get(name); b == nil || !slices.Equal(b.IDs, ids) {
		w.T.Fatalf("a tag is created that is not on record: %s", name)
	}
	return w.batchCall("tag batch", func() {
		w.tags[name] = map[int64]bool{}
		for _, id := range ids {
			w.tags[name][id] = true
		}
	})
}

// DeleteBatch implements cloud.Batches. It fails the test when one of the droplets must not go.
func (w *world) DeleteBatch(_ context.Context, name string, ids []int64) error {
	for _, id := range ids {
		if d := w.droplets[id]; d != nil && d.lives(w.Now) {
			w.checkDelete(d)
		}
	}
	return w.batchCall("delete batch", func() {
		for id := range w.tags[name] {
			d := w.droplets[id]
			w.batched++
			w.After(w.Delay(8*time.Second), func() {
				if d.goneAt.IsZero() {
					d.goneAt = w.Now
				}
			})
		}
	})
}

// UntagBatch implements cloud.Batches.
func (w *world) UntagBatch(_ context.Context, name string) error {
	return w.batchCall("untag batch", func() { delete(w.tags, name) })
}

// TestBatchesLoseNothing deletes most droplets in batches while everything goes wrong, leaders die at each call among it.
// In the end all is as wanted, and no tag and no batch is left.
//
//test:tier full (slow)
func TestBatchesLoseNothing(t *testing.T) {
	need.Time(t)
	batched := 0
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		w.settings.MinBatch = 3
		w.scale("web", w.Number("at first", 10, 25))
		actions := w.actions()
		maps.Copy(actions, map[string]func(){
			"a call about a batch fails": func() {
				call := controltest.Pick(w.World, "call", slices.Sorted(maps.Keys(batchFaults))...)
				w.Fail(call, controltest.Pick(w.World, "how", batchFaults[call]...))
			},
			"most go": func() { w.scale("web", w.Number("to", 0, 5)) },
			"many come": func() {
				w.scale("web", 25)
				for range 20 {
					w.step()
				}
			},
			"somebody protects a droplet, or ends that": func() {
				if names := slices.Sorted(w.State().Droplets.Keys()); len(names) > 0 {
					d := *w.State().Droplets.Get(controltest.Pick(w.World, "which", names...))
					d.Protected = !d.Protected
					w.Put(w.Keys.Droplet(d.Pool, d.Name), d)
				}
			},
			"every change is paused, or goes on": func() {
				if w.State().Pause == nil {
					w.Put(w.Keys.Pause(), inventory.Pause{Since: w.Now})
				} else {
					w.World.Delete(w.Keys.Pause())
				}
			},
		})
		w.Repeat(w.step, actions)
		w.World.Delete(w.Keys.Pause())
		w.unprotect()
		w.converge()
		for range 600 { // what an earlier term has begun is cleared after a while
			if len(w.tags) == 0 && w.State().DeleteBatches.Len() == 0 {
				break
			}
			w.step()
		}
		if len(w.tags) > 0 || w.State().DeleteBatches.Len() > 0 {
			w.T.Fatalf("left: tags %v, batches %s", w.tags, dump(slices.Collect(w.State().DeleteBatches.Keys())))
		}
		batched += w.batched
	})
	if batched == 0 {
		t.Error("no batch was deleted")
	}
}
