package incident

import (
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/webhook"
)

// deliveryTime is how long a resolved notice is retried.
const deliveryTime = 23 * time.Hour

// notice is the latest store outage and its deliveries. Nodes keep it on disk and merge their copies, so its JSON members are permanent.
// Its slices are never changed in place.
type notice struct {
	Incident *inventory.Incident `json:"incident,omitempty"`
	// Events has the start and, after recovery, the resolution.
	Events []inventory.Event `json:"events,omitempty"`
	// Sender is the only node that delivers. Term grows when another takes over.
	Sender string `json:"sender,omitempty"`
	Term   int    `json:"term,omitempty"`
	// Delivered has a sorted receipt for each event that a webhook has accepted.
	Delivered []string `json:"delivered,omitempty"`
	// Inherited are the sorted names of the webhooks in which a notice that this one replaced is still open.
	Inherited []string `json:"inherited,omitempty"`
}

func receipt(name string, t inventory.EventType) string { return name + " " + string(t) }

func (n notice) isOpen() bool { return len(n.Events) == 1 }

// id sorts notices from old to new.
func (n notice) id() string {
	if len(n.Events) == 0 {
		return ""
	}
	return n.Events[0].ID
}

// merge returns the newer of two notices, or the progress of both copies of the same one.
func (n notice) merge(other notice) notice {
	switch {
	case other.id() > n.id():
		return other.inherit(n.unresolved())
	case other.id() < n.id():
		return n.inherit(other.unresolved())
	case other.Term > n.Term || other.Term == n.Term && other.Sender < n.Sender:
		n.Sender, n.Term = other.Sender, other.Term
	}
	if len(other.Events) > len(n.Events) {
		n.Events = other.Events
	}
	return n.withReceipts(other.Delivered...).inherit(other.Inherited)
}

func (n notice) inherit(webhooks []string) notice {
	if len(webhooks) > 0 {
		n.Inherited = lists.Set(n.Inherited, webhooks)
	}
	return n
}

// unresolved returns the names of the webhooks that have accepted a start and no resolution.
func (n notice) unresolved() []string {
	names := slices.Clone(n.Inherited)
	for _, r := range n.Delivered {
		if name, isStart := strings.CutSuffix(r, receipt("", condition.IncidentStarted)); isStart {
			names = append(names, name)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool {
		return slices.Contains(n.Delivered, receipt(name, condition.IncidentResolved))
	})
}

func (n notice) withReceipts(receipts ...string) notice {
	n.Delivered = lists.Set(n.Delivered, receipts)
	return n
}

// next returns the event that a webhook is waiting for, or nil. A webhook that missed the whole outage gets nothing that people would see.
func (n notice) next(w *inventory.Webhook, now time.Time) *inventory.Event {
	if len(n.Events) == 0 {
		return nil
	}
	last := &n.Events[len(n.Events)-1]
	if !webhook.Wants(w, last) || slices.Contains(n.Delivered, receipt(w.Name, last.Type)) {
		return nil
	}

	// A pager may have accepted a start whose response was lost.
	mayHaveAlert := webhook.IgnoresNeedlessResolutions(w) || slices.Contains(n.unresolved(), w.Name)
	if n.isOpen() || mayHaveAlert && now.Sub(last.Time) < deliveryTime {
		return last
	}
	return nil
}

// isPending reports whether the outage has yet to be resolved, or a webhook to hear of that.
func (n notice) isPending(webhooks []inventory.Webhook, now time.Time) bool {
	return n.isOpen() || slices.ContainsFunc(webhooks, func(w inventory.Webhook) bool { return n.next(&w, now) != nil })
}
