package warning

import (
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// ForPoolChange returns all warnings for the response to a change of a pool. before is nil for a new pool, and settings are those
// after the change.
func ForPoolChange(st *inventory.State, settings *inventory.Settings, before, next *inventory.Pool) []*pb.PoolWarning {
	now := time.Now()
	return slices.Concat(ForPool(st, next), changedUnits(st, before, next), poolLosses(before, next),
		skippedHosts(st, settings, before, next), unusedFirewall(settings, next), unreachableRegions(st, next),
		missingSSHKey(settings, before, next), ForScaleToZero(st, before, next), failedBefore(st, before, next),
		lowerMax(st, before, next, now), endedOverride(before, next, now))
}

// unreachableRegions warns of the pool's regions that no load balancer has a route to.
func unreachableRegions(st *inventory.State, p *inventory.Pool) (all []*pb.PoolWarning) {
	for _, u := range conflict.FindUnreachable(st, &p.PoolSpec) {
		all = append(all, &pb.PoolWarning{Field: u.Field, Message: u.Text()})
	}
	return all
}

// failedBefore warns when a pool gets a template again whose last rollout was rolled back.
func failedBefore(st *inventory.State, before, next *inventory.Pool) []*pb.PoolWarning {
	if before == nil || before.Template.IsEquivalent(&next.Template) {
		return nil
	}
	history := st.PoolGenerations(next.Name) // the newest first
	i := slices.IndexFunc(history, func(g *inventory.Generation) bool { return g.Template.IsEquivalent(&next.Template) })
	if i < 1 {
		return nil
	}
	var outcome string
	switch g, trigger := history[i], history[i-1].Trigger; {
	case trigger == inventory.TriggerRevert:
		outcome = fmt.Sprintf("failed as generation %d and was rolled back automatically", g.Number)
	case trigger == inventory.TriggerUndo:
		outcome = fmt.Sprintf("was generation %d, which was rolled back with `doproxy rollback`", g.Number)
	case g.Completed.IsZero():
		outcome = fmt.Sprintf("was generation %d, whose rollout never completed", g.Number)
	default:
		return nil
	}
	return []*pb.PoolWarning{{Field: "template", Message: "this release " + outcome + ". See `doproxy rollout history " + next.Name + "`"}}
}

// poolLosses names the consequence of what a change takes from a pool, possibly only by omitting a key.
func poolLosses(before, next *inventory.Pool) (all []*pb.PoolWarning) {
	if before == nil {
		return nil
	}
	add := func(field, format string, args ...any) {
		all = append(all, &pb.PoolWarning{Field: field, Message: fmt.Sprintf(format, args...), Disruptive: true})
	}
	if before.Autoscaling.ChangesSize() && !next.Autoscaling.ChangesSize() && next.Desired < before.Desired {
		add("desired", "without autoscaling the pool shrinks from %d droplets to %d. To keep its size, omit desired or set it to %[1]d, "+
			"within max", before.Desired, next.Desired)
	}
	if hasUserData(&before.Template) && !hasUserData(&next.Template) && next.Template.Container == nil {
		add("template.user_data", "the user data is removed: every droplet is replaced by one that boots without it. To prevent this, "+
			"keep the current value of template.user_data")
	}
	if before.Backend.HasRouteSplit() && !next.Backend.HasRouteSplit() && next.SplitWeights()[next.Name] < 100 {
		add("backend.routes", "no route sets split any more, so all of the pool's requests go to %s. To prevent this, remove backend.split too",
			next.SplitWeights())
	}
	if port := before.Backend.TCPPort; port != 0 && next.Backend.TCPPort != port {
		add("backend.tcp_port", "the load balancers no longer send port %d to this pool. To prevent this, keep the current value of "+
			"backend.tcp_port", port)
	}
	return all
}

// ForScaleToZero warns when a pool is scaled to zero while it still keeps requests for a pool that does not serve yet.
func ForScaleToZero(st *inventory.State, before, next *inventory.Pool) (all []*pb.PoolWarning) {
	if before == nil || before.Desired == 0 || next.Desired > 0 {
		return nil
	}
	for _, to := range st.SortedPools() {
		if !slices.ContainsFunc(to.PendingRoutes, func(r inventory.PendingRoute) bool { return r.From == next.Name }) {
			continue
		}
		effect := "they will fail with 503 until that pool serves"
		if len(serving.ServersOfRoutes(st, to)) > 0 {
			effect = "they will move now, although that pool has not passed its check"
		}
		all = append(all, &pb.PoolWarning{Field: "desired", Disruptive: true, Message: fmt.Sprintf(
			"it still serves the requests that are moving to pool %s; %s. Scale it to 0 after the move", to.Name, effect)})
	}
	return all
}

func hasUserData(t *inventory.Template) bool {
	return t.UserDataSize() > 0 || t.UserDataSource != "" ||
		slices.ContainsFunc(t.Variants, func(v inventory.Variant) bool { return v.UserDataSource != "" })
}

// unusedFirewall warns of inbound rules that no firewall gets.
func unusedFirewall(settings *inventory.Settings, p *inventory.Pool) []*pb.PoolWarning {
	if p.Firewall == nil || settings.ManagesFirewalls() {
		return nil
	}
	return []*pb.PoolWarning{{Field: "firewall.inbound", Message: "has no effect until firewalls.managed is true"}}
}

// missingSSHKey warns of a new template whose droplets get no SSH key.
func missingSSHKey(settings *inventory.Settings, before, next *inventory.Pool) []*pb.PoolWarning {
	if next.Members != nil || len(next.Template.SSHKeys) > 0 || len(settings.DefaultSSHKeys()) > 0 ||
		before != nil && before.Template.IsEquivalent(&next.Template) {
		return nil
	}
	return []*pb.PoolWarning{{Field: "template.ssh_keys", Message: "droplets without an SSH key get an expired root password by email, " +
		"which breaks some package scripts. Set template.ssh_keys, or defaults.ssh_keys for all pools"}}
}
