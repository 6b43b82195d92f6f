package launch

import (
	"cmp"
	"context"
	"net/netip"
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Other admins change the cluster too, so launch prefers its settings, or those of a backup, to the workstation's record.

// followSettings makes the cluster's load_balancers the defaults of the flags, for a run that does the work itself. The settings and the
// status may be nil.
func (pl *planner) followSettings(q *request, stored *inventory.LoadBalancers, s *pb.GetStatusResponse, tagged []cloud.Droplet) {
	pl.leaderShrinks = stored.IsEnabled()
	stored = cmp.Or(stored, &inventory.LoadBalancers{})
	known := pl.folder.read()
	var existing plan
	existing.sortDroplets(pl.cluster, &known, tagged)

	count := cmp.Or(stored.Count, known.Nodes)
	haveAllJoined := !slices.ContainsFunc(existing.keep, func(d cloud.Droplet) bool {
		return !slices.ContainsFunc(s.GetNodes(), func(n *pb.Node) bool { return n.GetDropletId() == d.ID })
	})
	isLeadersSurplus := pl.leaderShrinks && haveAllJoined
	if len(existing.keep) > count && !isLeadersSurplus { // a run that added load balancers was interrupted, or an older backup was restored
		count = max(known.unstoredCount(), len(existing.keep))
	}

	pl.flags = inventory.LoadBalancers{Size: q.size, Image: q.image}
	pl.nodes = cmp.Or(q.nodes, count)
	pl.template.Size = cmp.Or(q.size, stored.Size, pl.template.Size)
	pl.template.Image = cmp.Or(q.image, stored.Image, pl.template.Image)
}

// isReplacedByLeader reports whether the leader gives the existing load balancers a new size or image.
func (w *spec) isReplacedByLeader() bool { return w.stored != nil || w.leaderShrinks && w.nodes > 1 }

// unstoredCount returns the --nodes of an interrupted run that the cluster's settings do not have yet, or 0.
func (r *record) unstoredCount() int {
	if r.LoadBalancers != nil && r.LoadBalancers.Count >= r.Nodes {
		return 0
	}
	return r.Nodes
}

// storeFlags writes the count and flags of a run that does the work itself to an existing cluster's load_balancers. It never turns
// automatic replacement on or off. It comes before the agents join, so that the leader never removes what an interrupted run has added.
func (l *launcher) storeFlags(ctx context.Context, member *provision.Remote) error {
	if !l.isHandedOver() {
		return nil
	}
	s := statusOf(ctx, member)
	if s == nil {
		return refused("the agent on "+member.Name+" does not respond", silentFix)
	}

	stored := api.SettingsFromProto(cmp.Or(s.GetSettings(), &pb.Settings{})).LoadBalancers
	settings := l.flags
	settings.Count = l.folder.read().Nodes
	settings.Disabled = stored != nil && stored.Disabled
	if l.hasEtcd {
		return l.writeEtcdSettings(ctx, member, &settings)
	}
	if stored == nil {
		return nil
	}
	return l.writeSettings(ctx, member, &settings)
}

// reservedAddress returns the reserved IP at which clients reach the cluster, which is invalid if there is none. s may be nil.
func (l *launcher) reservedAddress(s *pb.GetStatusResponse) netip.Addr {
	own := l.folder.read().ReservedIP
	if s.GetSettings() == nil {
		return cmp.Or(own, cmp.Or(l.shared.Settings.Ingress.ReservedIPs...))
	}
	current := api.SettingsFromProto(s.GetSettings()).Ingress.ReservedIPs
	if slices.Contains(current, own) {
		return own
	}
	return cmp.Or(current...)
}
