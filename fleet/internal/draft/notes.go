package draft

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// Notes collects a plan's conditions, and what it waits for. Stages only add to it.
type Notes struct {
	Conditions []inventory.Condition
	Waits      []inventory.Wait
	Next       time.Time // the earliest wake-up, or zero

	NeedsPrices     bool
	AwaitsList      bool
	AwaitsListSince time.Time           // of the most recent pending change
	Awaited         map[int64]time.Time // since when each droplet has a pending change

	now time.Time
}

// NewNotes returns empty notes for a plan at the given time.
func NewNotes(now time.Time) *Notes { return &Notes{now: now} }

// RequestPrices reports that a price is missing or out of date.
func (n *Notes) RequestPrices() { n.NeedsPrices = true }

// SortedConditions returns one condition per key, sorted by key.
func (n *Notes) SortedConditions() []inventory.Condition {
	all := slices.SortedStableFunc(slices.Values(n.Conditions), func(a, b inventory.Condition) int { return cmp.Compare(a.Key, b.Key) })
	return slices.CompactFunc(all, func(a, b inventory.Condition) bool { return a.Key == b.Key })
}

// ReportProtected reports that deletion protection keeps a droplet.
func (n *Notes) ReportProtected(d *inventory.Droplet, why string) {
	n.AddCondition("protected "+d.Name, condition.DropletProtected, d.Pool, d.Name, fmt.Sprintf(
		"%s is kept because it is protected, although %s", d.Name, why)).Fix = "`doproxy droplet unprotect " + d.Name + "` allows its deletion"
}

// WakeAt requests another plan at t, if that is in the future.
func (n *Notes) WakeAt(t time.Time) {
	if t.After(n.now) {
		n.Next = timing.Sooner(n.Next, t)
	}
}

// WaitUntil reports whether t is still ahead, and if so schedules a pass for then.
func (n *Notes) WaitUntil(t time.Time) bool {
	n.WakeAt(t)
	return n.now.Before(t)
}

// AwaitList requests frequent lists for a change that has been pending since the given time.
func (n *Notes) AwaitList(since time.Time) {
	n.AwaitsList = true
	if since.After(n.AwaitsListSince) && !since.After(n.now) {
		n.AwaitsListSince = since
	}
}

// AwaitDroplet requests polling for a droplet whose change has been pending since the given time.
func (n *Notes) AwaitDroplet(id int64, since time.Time) {
	if n.Awaited == nil {
		n.Awaited = map[int64]time.Time{}
	}
	n.Awaited[id] = since
}

// AddCondition raises a condition. names are the droplets that `doproxy confirm` would release.
func (n *Notes) AddCondition(key string, kind inventory.EventType, pool, droplet, message string, names ...string) *inventory.Condition {
	slices.Sort(names)
	n.Conditions = append(n.Conditions, inventory.Condition{
		Key: key, Type: kind, Pool: pool, Droplet: droplet, Message: message, Names: names,
	})
	return &n.Conditions[len(n.Conditions)-1]
}

// AddPoolCondition is AddCondition for a whole pool, whose name begins the message.
func (n *Notes) AddPoolCondition(key string, kind inventory.EventType, pool, detail string, names ...string) *inventory.Condition {
	c := n.AddCondition(key, kind, pool, "", "", names...)
	*c = c.WithDetail(detail)
	return c
}
