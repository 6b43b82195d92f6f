package agent

import (
	"cmp"
	"context"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/launchedetcd"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/remote/osupdates"
	"github.com/doproxy/doproxy/inventory"
)

// watchUpdates reports the updates that this machine's operating system lacks.
func (a *agent) watchUpdates(ctx context.Context) error {
	if a.o.WatchUpdates == nil {
		return nil
	}
	since := map[string]time.Time{}
	a.o.WatchUpdates(ctx, func(s osupdates.Status) {
		st := a.mirror.State()
		isReplaceable := st.Settings != nil && st.Settings.LoadBalancers.IsEnabled() && !launchedetcd.HasOneMember(st)
		all, before := updateConditions(a.cfg.Node, s, isReplaceable), since
		since = map[string]time.Time{}
		for i, c := range all {
			since[c.Key] = cmp.Or(before[c.Key], timing.Stamp(a.o.Now()))
			all[i].Since = since[c.Key]
		}
		a.reporter.SetUpdateConditions(all)
	})
	return nil
}

// maxPackageNames limits the names in a message.
const maxPackageNames = 5

func updateConditions(node string, s osupdates.Status, isReplaceable bool) (all []inventory.Condition) {
	add := func(kind inventory.EventType, message, fix string) {
		all = append(all, inventory.Condition{Key: string(kind), Type: kind, Node: node, Message: message, Fix: fix})
	}
	fix := "run `doproxy node restart " + node + " --drain`, and update and reboot the machine when it prompts, " +
		"unless it warns that the store's quorum needs this node"
	if isReplaceable {
		fix = "run `doproxy node replace " + node + "`; load_balancers.max_age does that regularly"
	}
	if s.Failure != "" {
		add(condition.NodeUpdatesFailed, "security updates were not installed when "+node+" was created: "+s.Failure, fix)
	}
	if len(s.Pending) > 0 {
		names := prose.List(s.Pending, maxPackageNames)
		add(condition.NodeUpdatesPending, node+" has pending security updates: "+names, fix)
	} else if s.Unknown != "" {
		add(condition.NodeUpdatesPending, node+" may have pending security updates: "+s.Unknown, "run `apt-get update` on it")
	}
	if s.NeedsReboot {
		add(condition.NodeRebootRequired, node+" needs a reboot to complete an update", fix)
	}
	return all
}
