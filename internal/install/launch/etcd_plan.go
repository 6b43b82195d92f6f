package launch

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/etcdrepair"
	"github.com/doproxy/doproxy/internal/model/launchedetcd"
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

// checkEtcd rejects load balancers that cannot run etcd. A custom image is checked once it has booted.
func (w *spec) checkEtcd() error {
	image := w.template.Image
	switch {
	case !w.hasEtcd:
		return nil
	case w.nodes > etcdrepair.MaxMembers:
		return misused(fmt.Sprintf("--nodes %d: must be 1 to %d with etcd, because each load balancer is a voter", w.nodes,
			etcdrepair.MaxMembers))
	case !launchedetcd.CanRunOn(image):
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

// storeRows describe the store in the plan.
func (w *spec) storeRows(p *plan) [][]string {
	const isFinal = "; this choice is final"
	switch steps := repairSteps(p); {
	case w.isNew && w.hasEtcd:
		return [][]string{{"store", "etcd, with a member on each load balancer" + isFinal}}
	case w.isNew:
		return [][]string{{"store", "raft, which is built in (or use --store etcd)" + isFinal}}
	case p.rebuilds:
		return [][]string{{"store", w.store()}}
	case w.hasEtcd && len(steps) > 0:
		return [][]string{{"etcd", strings.Join(steps, "; ")}}
	}
	return nil
}
