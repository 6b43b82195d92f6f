package inventory

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"
)

// RecordedEvents are all that a store still has, in order of their ids, and the revision as of which they are.
func RecordedEvents(ctx context.Context, store Store, keys Keys) ([]Event, Revision, error) {
	l, err := store.List(ctx, keys.Event(""))
	if err != nil {
		return nil, 0, err
	}
	return slices.Collect(DecodeEvents(keys, l.KVs)), l.Revision, nil
}

// DecodeEvents decodes stored events as they are needed, and skips those that it cannot read. The mirror reports those.
func DecodeEvents(keys Keys, stored []KV) iter.Seq[Event] {
	return func(yield func(Event) bool) {
		for _, kv := range stored {
			if e, err := Decode[Event](keys, kv); err == nil && !yield(*e) {
				return
			}
		}
	}
}

// EventsAfter are those of RecordedEvents that were recorded after the one with an id; if that has expired, those with greater ids. They
// are in the order of CompareRecorded.
func EventsAfter(all []Event, id string) []Event {
	later := func(e Event) bool { return e.ID > id }
	if i, ok := slices.BinarySearchFunc(all, id, compareEvent); ok {
		last := all[i]
		later = func(e Event) bool { return CompareRecorded(e, last) > 0 }
	}
	after := slices.DeleteFunc(slices.Clone(all), func(e Event) bool { return !later(e) })
	slices.SortFunc(after, CompareRecorded)
	return after
}

// CompareRecorded is the order in which events were recorded; those of one transaction are in the order of their ids.
func CompareRecorded(a, b Event) int {
	return cmp.Or(cmp.Compare(a.Mod, b.Mod), strings.Compare(a.ID, b.ID))
}

// EventCursor is how far somebody has come in a mirror's events. The zero EventCursor is at their beginning.
type EventCursor struct {
	isSet    bool
	revision Revision // all up to this one were returned
	restored int      // of the state that revision is of
	count    int64    // State.EventCount as of revision
}

// CursorAfter returns the cursor behind a listing of events as of a revision. st is a mirror's state from before the listing.
func CursorAfter(st *State, listed []Event, revision Revision) EventCursor {
	c := EventCursor{isSet: true, revision: revision, restored: st.Restored, count: st.EventCount}
	for _, e := range listed {
		if e.Mod > st.Revision {
			c.count++
		}
	}
	return c
}

// Next returns the events of a state that it did not return yet, and how many more there were that the state no longer has. Of the first
// state these are the ones that it has.
func (c *EventCursor) Next(st *State) (fresh []Event, missed int64) {
	isSame := c.isSet && st.Restored == c.restored
	if isSame && st.Revision <= c.revision {
		return nil, 0 // the mirror has not come as far as the listing
	}
	for _, e := range st.Events {
		if !isSame || e.Mod > c.revision {
			fresh = append(fresh, e)
		}
	}
	if isSame {
		missed = max(0, st.EventCount-c.count-int64(len(fresh)))
	}
	*c = EventCursor{isSet: true, revision: st.Revision, restored: st.Restored, count: st.EventCount}
	slices.SortFunc(fresh, CompareRecorded)
	return fresh, missed
}
