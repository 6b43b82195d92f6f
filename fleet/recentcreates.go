package fleet

import (
	"math"
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// createWindow is how long an entry of Pool.Creates counts: an hour from the end of its
// minute, and another minute for the call.
const createWindow = time.Hour + 2*time.Minute

// isRecentCreate says whether an entry is of the last hour. One from far ahead was written by
// a clock that was wrong.
func isRecentCreate(entry inventory.Count, now time.Time) bool {
	return now.Before(entry.Time.Add(createWindow)) && entry.Time.Before(now.Add(time.Hour))
}

// countRecentCreates adds a pool's creates of the last hour to the usage.
func (p *shared) countRecentCreates(pool *inventory.Pool) {
	for _, entry := range pool.Creates {
		if isRecentCreate(entry, p.now) {
			p.usage.addCreates(entry.N, entry.Time.Add(createWindow))
		}
	}
}

// countLateCreate adds a droplet to the usage that was put on record before the last hour, and
// was created since or is still to be.
func (p *shared) countLateCreate(m *dropletDraft) {
	if m.d.Adopted || m.forget || m.d.Created.IsZero() || p.now.Before(m.d.Created.Truncate(time.Minute).Add(createWindow)) {
		return
	}
	switch {
	case p.mayHaveBeenCreated(m):
		p.usage.addCreates(1, formerCreateEnd(m))
	case m.d.ID == 0 && m.cloudState != goneFromCloud:
		p.usage.addCreates(1, p.now.Add(time.Hour))
	case m.d.Active.IsZero() && !m.d.Phase.Leaving():
		p.usage.addCreates(1, m.d.Since.Add(time.Hour))
	case m.d.Active.IsZero(): // it was made before it began to leave
		if end := m.d.Since.Add(time.Hour); p.now.Before(end) {
			p.usage.addCreates(1, end)
		}
	case p.isLateCreate(m.d):
		p.usage.addCreates(1, m.d.Active.Add(time.Hour))
	}
}

// lateCreateSpan returns when countLateCreate counts a droplet that is active. That is never, unless from is before until.
func lateCreateSpan(d *inventory.Droplet) (from, until time.Time) {
	if d.Adopted || d.Created.IsZero() {
		return from, until
	}
	return d.Created.Truncate(time.Minute).Add(createWindow), d.Active.Add(time.Hour)
}

// isLateCreate says whether countLateCreate counts a droplet that is active.
func (v *view) isLateCreate(d *inventory.Droplet) bool {
	from, until := lateCreateSpan(d)
	return !v.now.Before(from) && v.now.Before(until)
}

// mayHaveBeenCreated says whether a call of the last hour may have created a droplet that the
// cloud does not have: the call's outcome is not known, and the droplet may have been gone before
// a list had it.
func (v *view) mayHaveBeenCreated(m *dropletDraft) bool {
	return m.d.ID == 0 && m.cloudState == notRequested && v.now.Before(formerCreateEnd(m))
}

// formerCreateEnd returns when the last call for a droplet without an id counts no more.
func formerCreateEnd(m *dropletDraft) time.Time {
	return m.d.Asked.Truncate(time.Minute).Add(createWindow)
}

// limitRepeatedCreates returns the waiting droplets without those that may have been created
// before and for which limits.creates_hourly has no room: to request them again is another create.
func (pp *poolDraft) limitRepeatedCreates(waiting []*dropletDraft) []*dropletDraft {
	if valueOf(pp.limits().CreatesHourly) <= 0 {
		return waiting
	}
	room := headroom{n: math.MaxInt}
	pp.limitCreates(&room)
	left, writes, held := room.n, maxWrites-pp.writesWithPool(), 0
	waiting = slices.DeleteFunc(waiting, func(m *dropletDraft) bool {
		switch {
		case !pp.mayHaveBeenCreated(m):
			return false
		case left <= 0:
			held++
			pp.out.wakeAt(formerCreateEnd(m))
			return true
		case writes <= 0: // the next transaction has room
			return true
		}
		left--
		writes--
		m.withPool = true
		return false
	})
	pp.reportWaiting(held, room)
	return waiting
}

// countFormerCreate counts the call before for a droplet that is requested again, if that call
// may have created it. The droplet's own count is then that of the new call.
func (pp *poolDraft) countFormerCreate(m *dropletDraft) {
	if valueOf(pp.limits().CreatesHourly) <= 0 || !pp.mayHaveBeenCreated(m) {
		return
	}
	pool := pp.edit()
	pool.Creates = addCreate(pool.Creates, m.d.Asked, pp.now)
	pp.usage.addCreates(1, formerCreateEnd(m))
}

// moveCreateCount moves the entry in Pool.Creates of a droplet whose record is deleted to when it
// was or may have been created, if that was long after it was put on record.
func (pp *poolDraft) moveCreateCount(m *dropletDraft) {
	if valueOf(pp.limits().CreatesHourly) <= 0 || pp.unreadable || !m.forget || m.d.Adopted || m.d.ID == 0 && m.d.Asked.IsZero() {
		return
	}
	made := m.d.Active
	switch {
	case m.d.ID == 0: // it may have been created
		made = m.d.Asked.Add(pp.Settings.CreateTimeout)
	case made.IsZero():
		made = pp.now
	}
	put := m.d.Created.Truncate(time.Minute)
	if made.Before(put.Add(2*time.Minute)) || !pp.now.Before(made.Add(time.Hour)) {
		return
	}
	if !m.withPool && pp.writesWithPool() >= maxWrites { // its turn comes
		m.d, m.forget, m.event = m.old, false, ""
		return
	}
	m.withPool = true
	pool := pp.edit()
	pool.Creates = addCreate(removeCreate(pool.Creates, put), made, pp.now)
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
func (b *usage) addCreates(n int, until time.Time) {
	b.Creates += n
	if b.nextCreateAt.IsZero() || until.Before(b.nextCreateAt) {
		b.nextCreateAt = until
	}
}

// addCreate adds one create to the entry of its minute, and drops entries that do not count
// any more.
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
