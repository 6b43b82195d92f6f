package launch

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/etcdrepair"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// etcdMarker returns the marker which says that launch installed the etcd of the cluster with a uid.
func etcdMarker(cluster, uid string) string { return tagOf(cluster) + ":etcd:" + uid }

// chooseStore decides whether the load balancers run etcd. Only a cluster that has no machine yet has a choice.
func (pl *planner) chooseStore(q *request, s *observed) error {
	known := pl.folder.read()
	if pl.isNew && len(s.tagged) == 0 {
		requested := cmp.Or(q.store, pl.shared.Store)
		pl.hasEtcd = requested == config.StoreEtcd || requested == "" && known.HasEtcd
		return nil
	}

	_, isMarked := s.tags[etcdMarker(pl.cluster, known.UID)]
	isInBackup := pl.backup != nil && pl.backup.hasEtcd
	pl.hasEtcd = known.HasEtcd || isMarked || isInBackup
	if requested := cmp.Or(q.store, pl.shared.Store, pl.store()); requested != pl.store() {
		return refused(fmt.Sprintf("the cluster %s was launched with the store %s, and launch cannot change that to %s; nothing was changed",
			pl.cluster, pl.store(), requested), "omit --store, and the file's store",
			"or launch a second cluster: see `doproxy help docs/disaster-recovery.md#move-to-another-cluster`")
	}
	return nil
}

func (w *spec) store() string {
	if w.hasEtcd {
		return config.StoreEtcd
	}
	return config.StoreRaft
}

// followEtcdSettings makes the cluster's load_balancers the defaults of the flags, for a run that does the work itself. The settings and
// the status may be nil.
func (pl *planner) followEtcdSettings(q *request, stored *inventory.LoadBalancers, s *pb.GetStatusResponse, tagged []cloud.Droplet) {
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

// unstoredCount returns the --nodes of an interrupted run that the cluster's settings do not have yet, or 0.
func (r *record) unstoredCount() int {
	if r.LoadBalancers != nil && r.LoadBalancers.Count >= r.Nodes {
		return 0
	}
	return r.Nodes
}

// checkEtcd rejects load balancers that cannot run etcd. A custom image is checked once it has booted.
func (w *spec) checkEtcd() error {
	image := w.template.Image
	switch {
	case !w.hasEtcd:
		return nil
	case w.nodes > maxVoters:
		return misused(fmt.Sprintf("--nodes %d: must be 1 to %d with etcd, because each load balancer is a voter", w.nodes, maxVoters))
	case strings.HasPrefix(image, "ubuntu-"), strings.HasPrefix(image, "debian-12-"):
		return refused("--image "+image+": etcd needs Debian 13", "use --image "+defaultImage)
	}
	return nil
}

// repairSteps describe the repair of an existing etcd, apart from a recovery.
func repairSteps(p *plan) (steps []string) {
	if p.etcd.Action == etcdrepair.Start {
		steps = append(steps, "start the member on "+strings.Join(p.etcd.Machines, ", ")+", and replace it if it fails")
	}
	if n := len(p.etcd.Remove); n > 0 {
		steps = append(steps, "remove "+counted(n, "lost member"))
	}
	if p.etcd.Action == etcdrepair.Reconcile && len(p.etcd.Machines) > 0 {
		steps = append(steps, "give "+strings.Join(p.etcd.Machines, ", ")+" a new member")
	}
	if len(p.create) > 0 {
		steps = append(steps, "add a member on each new load balancer")
	}
	return steps
}

// etcdRows describe etcd in the plan.
func (w *spec) etcdRows(p *plan) [][]string {
	if !w.hasEtcd {
		return nil
	}
	isRepair := !w.isNew && !p.rebuilds
	if steps := repairSteps(p); isRepair && len(steps) > 0 {
		return [][]string{{"etcd", strings.Join(steps, "; ")}}
	}
	if len(p.create) == 0 {
		return nil
	}
	return [][]string{{"etcd", "a member on each load balancer, on its private address, with mutual TLS"}}
}
