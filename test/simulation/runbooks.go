package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/test/agenttest"
)

// runbooks causes the disasters of docs/disaster-recovery.md, and follows its procedures. Earlier faults continue meanwhile.
type runbooks struct {
	w      *world
	backup *backup // the latest
	// ordinal is the highest in the name of a load balancer that the operator knows of.
	ordinal int
	// isStoreLost is true while no node has a store with the cluster in it. w.mu guards it.
	isStoreLost bool
}

func startRunbooks(w *world, _ *rand.Rand) hooks {
	r := &runbooks{w: w}
	return hooks{
		options: func(o *agenttest.Options) { o.OnJoin = w.onJoin },
		setup:   func() { w.insist("there is a backup", r.backUp) },
		events:  3, kinds: []kind{
			{4, func(*world) (string, func()) { return "backup --secrets", func() { r.backUp() } }},
			{2, func(w *world) (string, func()) {
				return "restore the last backup", func() { w.restoreBackup(r.backup) }
			}},
			{3, r.loseStore}, {2, r.loseQuorum}, {2, r.loseAll},
		},
		check: r.check, repair: r.forgetLost,
	}
}

func (r *runbooks) backUp() bool {
	b := r.w.takeBackup()
	if b != nil {
		r.backup = b
	}
	return b != nil
}

func (r *runbooks) check(state *inventory.State) {
	r.markAway()
	r.w.noteSizingChanges(state)
}

// markAway records that no node reports while the store is lost. w.mu is held.
func (r *runbooks) markAway() {
	if r.isStoreLost {
		for _, n := range r.w.CurrentNodes() {
			r.w.away.prolong(n, rereadTime)
		}
	}
}

func (r *runbooks) setStoreLost(isLost bool) {
	r.w.locked(func() {
		r.isStoreLost = isLost
		r.markAway()
	})
}

// wipe replaces the store with an empty one.
func (r *runbooks) wipe() {
	r.setStoreLost(true)
	r.w.Store.Restore(inventorytest.NewMemory().Snapshot())
	r.w.LoseSecrets()
	r.w.allowReplacement()
}

// canWipe reports whether nothing is due to reach the old store later, and every droplet has the tags by which a rebuild finds it.
func (r *runbooks) canWipe() bool {
	w, clusterTag := r.w, "doproxy:"+r.w.State().Meta.UID
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.isAnyLate && w.snapshots == 0 && !slices.ContainsFunc(w.ExistingDroplets(), func(d dosim.DropletView) bool {
		p := w.findPool(&d)
		return p != nil && (!slices.Contains(d.Tags, clusterTag) || !slices.Contains(d.Tags, poolTag+p.name))
	})
}

// survivor draws a node that is up to date, or returns nil.
func (r *runbooks) survivor() *agenttest.Node {
	w, n := r.w, r.w.anyNode()
	w.mu.Lock()
	defer w.mu.Unlock()
	if !n.IsRunning() || time.Since(w.away.end(n)) < steady || time.Since(w.restored) < steady {
		return nil
	}
	return n
}

// procedure returns an event that postpones the following ones by the time that it takes.
func (r *runbooks) procedure(steps func()) func() {
	return func() {
		began := time.Now()
		steps()
		r.w.next = r.w.next.Add(time.Since(began))
	}
}

// loseStore follows "The store is lost".
func (r *runbooks) loseStore(w *world) (string, func()) {
	n, d, restarts := r.survivor(), time.Duration(1+w.random.IntN(60))*time.Second, w.random.IntN(2) == 0 || w.has("balancers")
	if n == nil || !r.canWipe() {
		return "", nil
	}
	return fmt.Sprintf("the store is lost, and is rebuilt on %s after %s (agents restart: %t)", n.Name, d, restarts), r.procedure(func() {
		w.sleep(reportTime) // the node has seen the last request
		w.awaitListedBalancers()
		uid := w.State().Meta.UID
		r.wipe()
		w.sleep(d)
		for _, other := range w.CurrentNodes() {
			if restarts {
				w.restart(other)
			}
		}
		r.rebuild(n, uid)
	})
}

// rebuild runs `doproxy rebuild` until the store has the cluster. It does not wait for the droplets, which faults may keep from serving.
func (r *runbooks) rebuild(n *agenttest.Node, uid string) {
	w := r.w
	w.insist("the store is rebuilt", func() bool {
		if n.IsExpelled() {
			n = w.anyNode()
		}
		w.allowReads()
		w.do("rebuild --from-cloud on "+n.Name, func() {
			w.isRequesting.Store(true)
			defer w.isRequesting.Store(false)
			if _, errs, exit := n.Try("rebuild", "--from-cloud", "--uid", uid, "--yes", "--timeout", "20s"); exit != cli.ExitOK {
				w.t.Logf("%9s  … which failed: %s", w.Elapsed(), errs)
			}
		})
		w.sleep(rereadTime)
		return w.State().Err == nil
	})
	w.locked(func() { w.restored = time.Now() })
	r.setStoreLost(false)
}

// loseQuorum follows "Recover from a lost quorum". `cluster recover` is modeled: the records stay, and sealed secrets are lost.
func (r *runbooks) loseQuorum(w *world) (string, func()) {
	n, d := r.survivor(), time.Duration(1+w.random.IntN(60))*time.Second
	if n == nil {
		return "", nil
	}
	return fmt.Sprintf("all load balancers but %s are lost, and it is recovered after %s", n.Name, d), r.procedure(func() {
		r.setStoreLost(true)
		n.Store.Partition()
		r.destroyAllBut(n)
		w.sleep(d)
		w.do("cluster recover", func() {
			n.Stop()
			w.LoseSecrets()
			n.Start()
		})
		r.setStoreLost(false)
		if !w.has("balancers") {
			r.addNodes(minBalancers-1, nil)
			r.forgetLost()
		}
	})
}

// loseAll follows "All load balancers are lost", with the steps for clusters that were not launched.
func (r *runbooks) loseAll(w *world) (string, func()) {
	if !r.canWipe() || len(w.ExistingDroplets()) == len(w.balancerDroplets()) { // without droplets there is nothing to rebuild
		return "", nil
	}
	return "all load balancers are lost, and new ones get the last backup", r.procedure(func() {
		uid := w.State().Meta.UID
		w.locked(func() {
			for _, p := range w.pools { // no size is requested until the restore
				p.mayWant = append(p.mayWant, 0)
			}
			w.limit.droplets, w.limit.allowed = max(w.limit.droplets, firstLimit), max(w.limit.allowed, firstLimit)
		})
		r.destroyAllBut(nil)
		r.wipe()
		w.locked(func() { w.allLost = time.Now().Add(time.Second) })
		r.addNodes(minBalancers, func(f *config.File) {
			f.Ingress.HTTPS, f.Ingress.DNS = nil, nil
			for i := range f.Pools {
				f.Pools[i].Min, f.Pools[i].Autoscaling = 0, nil
			}
		})
		r.rebuild(w.anyNode(), uid)
		if older := w.withoutLastPool(r.backup); older != nil {
			w.do("restore an older backup", func() { w.insist("that backup is restored", func() bool { return w.restoreBackup(older) }) })
		}
		w.do("restore the last backup", func() { w.insist("the backup is restored", func() bool { return w.restoreBackup(r.backup) }) })
		w.checkRestoredCertificates(r.backup)
	})
}

// destroyAllBut destroys the load balancers other than the survivor, which may be nil.
func (r *runbooks) destroyAllBut(survivor *agenttest.Node) {
	w := r.w
	for _, d := range w.balancerDroplets() {
		ordinal, _ := strconv.Atoi(d.Name[strings.LastIndex(d.Name, "-")+1:]) // every name ends in one
		r.ordinal = max(r.ordinal, ordinal)
	}
	w.destroy(slices.DeleteFunc(slices.Clone(w.CurrentNodes()), func(n *agenttest.Node) bool { return n == survivor })...)
	for ordinal := range r.ordinal {
		if name := w.NodeName(ordinal + 1); w.Node(name) == nil {
			w.RemoveMember(name)
		}
	}
}

// addNodes creates load balancers and sets them up. change edits their doproxy.yml, and may be nil.
func (r *runbooks) addNodes(count int, change func(*config.File)) {
	w := r.w
	var names []string
	for range count {
		r.ordinal++
		names = append(names, w.NodeName(r.ordinal+1)) // the lost leader may have requested the next one
	}
	w.must(w.Cloud.ClearNextCreates(w.Context()))
	for _, name := range names {
		w.insist(name+" is created", func() bool {
			ctx, cancel := context.WithTimeout(w.Context(), callLife)
			defer cancel()
			_, _, _ = w.API.Droplets.Create(ctx, w.NodeDroplet(name)) // only its effect counts
			return slices.ContainsFunc(w.ExistingDroplets(), func(d dosim.DropletView) bool { return d.Name == name })
		})
	}
	for _, name := range names {
		w.insist(name+" is set up", func() bool { return w.SetUpNode(name, currentBinary, change) == nil })
		w.do(name+" joins", func() { w.sleep(time.Second) })
	}
}

// forgetLost removes the records of destroyed nodes, which a launched cluster does automatically. A snapshot may bring them back.
func (r *runbooks) forgetLost() {
	w := r.w
	for _, name := range slices.Sorted(w.State().Members.Keys()) {
		if w.Node(name) == nil && !w.has("balancers") {
			w.insist(name+" is forgotten", func() bool { return w.State().Members.Get(name) == nil || w.try("node", "forget", name) })
		}
	}
}
