package capacity

import (
	"cmp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// isRecentCreate reports whether an entry still counts. One far in the future comes from a wrong clock.
func isRecentCreate(entry inventory.Count, now time.Time) bool {
	return now.Before(entry.Time.Add(observe.CreateWindow)) && entry.Time.Before(now.Add(time.Hour))
}

// countRecentCreates adds a pool's creates of the last hour to the usage.
func countRecentCreates(view *observe.View, usage *Usage, pool *inventory.Pool) {
	for _, entry := range pool.Creates {
		if isRecentCreate(entry, view.Now) {
			usage.addCreates(entry.N, entry.Time.Add(observe.CreateWindow))
		}
	}
}

// countLateCreate counts a droplet whose entry in Pool.Creates has expired, but which was created within the hour or is still queued.
func countLateCreate(view *observe.View, usage *Usage, m *draft.Droplet) {
	if m.Adopted || m.IsDropped() || m.Created.IsZero() || view.Now.Before(m.Created.Truncate(time.Minute).Add(observe.CreateWindow)) {
		return
	}
	switch {
	case m.ID == 0 && m.State() != observe.Gone:
		usage.addCreates(1, view.Now.Add(time.Hour))
	case m.Active.IsZero() && !m.Phase.Leaving():
		usage.addCreates(1, m.Since.Add(time.Hour))
	case m.Active.IsZero(): // it was created before its removal began
		if end := m.Since.Add(time.Hour); view.Now.Before(end) {
			usage.addCreates(1, end)
		}
	case view.IsLateCreate(m.Droplet):
		usage.addCreates(1, m.Active.Add(time.Hour))
	}
}

// CorrectCreateCount corrects Pool.Creates for a record that is deleted. It returns the count of a droplet that was never created, and
// keeps a late create counted, by moving its entry to the time of creation.
func CorrectCreateCount(p *draft.Proposal, m *draft.Droplet) {
	isLimited := valueOf(p.View.Limits().CreatesHourly) > 0
	if !isLimited || p.IsQuarantined() || !m.IsDropped() || m.Adopted {
		return
	}

	now := p.View.Now
	put := m.Created.Truncate(time.Minute)
	made := cmp.Or(m.Active, now)
	hasFailed := m.ID == 0 && !m.Asked.IsZero()
	isLate := m.ID != 0 && !made.Before(put.Add(2*time.Minute)) && now.Before(made.Add(time.Hour))
	if !hasFailed && !isLate {
		return
	}
	if !m.IsWithPool() && p.TransactionSize() >= draft.MaxWrites { // the transaction is full
		p.Postpone(m)
		return
	}

	p.WriteWithPool(m)
	pool := p.EditPool()
	pool.Creates = removeCreate(pool.Creates, put)
	if isLate {
		pool.Creates = addCreate(pool.Creates, made, now)
	}
}

// removeCreate subtracts one from the entry of a minute, if there is one.
func removeCreate(entries []inventory.Count, minute time.Time) []inventory.Count {
	entries = slices.Clone(entries)
	for i := range entries {
		if entries[i].Time.Equal(minute) {
			entries[i].N--
		}
	}
	return slices.DeleteFunc(entries, func(c inventory.Count) bool { return c.N <= 0 })
}

// addCreates counts n creates, until a time.
func (u *Usage) addCreates(n int, until time.Time) {
	u.Creates += n
	u.nextCreateAt = timing.Sooner(u.nextCreateAt, until)
}

// addCreate adds one create to the entry of its minute, and drops expired entries.
func addCreate(entries []inventory.Count, at, now time.Time) []inventory.Count {
	minute := at.Truncate(time.Minute)
	next := make([]inventory.Count, 0, len(entries)+1)
	entered := false
	for _, entry := range entries {
		switch {
		case !isRecentCreate(entry, now):
			continue
		case entry.Time.Equal(minute):
			entry.N++
			entered = true
		}
		next = append(next, entry)
	}
	if !entered {
		next = append(next, inventory.Count{Time: minute, N: 1})
		slices.SortFunc(next, func(a, b inventory.Count) int { return a.Time.Compare(b.Time) })
	}
	return next
}
