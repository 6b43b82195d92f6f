// Package serving decides whether traffic may move to a pool, a generation or a droplet. Shifts, rollbacks, edited splits, generation
// cookies and scale-in all ask here. Everything is pure.
package serving

import (
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// FirstBootTime is how long a pool may wait for its first droplet before it is down.
const FirstBootTime = 10 * time.Minute

// Obstacle is why a pool cannot take traffic.
type Obstacle struct {
	Pool string
	// Problem is a predicate, such as "is in maintenance".
	Problem, Fix string
	// failsOver means that HAProxy notices, and sends the pool's clients to the other pools of a split.
	failsOver bool
}

func (o *Obstacle) String() string { return fmt.Sprintf("pool %s %s", o.Pool, o.Problem) }

// IsHealthy reports whether a pool has a serving droplet that most nodes do not report as down.
func IsHealthy(st *inventory.State, pool string) bool {
	return slices.ContainsFunc(st.PoolServers(pool), func(d *inventory.Droplet) bool {
		return d.Phase == inventory.Serving && st.CountDown(d) <= st.Nodes.Len()/2
	})
}

// IsInMaintenance reports whether a pool's clients get its maintenance page. It is false for nil.
func IsInMaintenance(p *inventory.Pool) bool {
	return p != nil && p.IsInMaintenance()
}

// IsFailing reports whether a droplet is known to be bad, or fails most of a node's requests, whatever its health check says.
func IsFailing(st *inventory.State, d *inventory.Droplet) bool {
	return st.IsFaulty(d) ||
		slices.ContainsFunc(st.SortedNodes(), func(n *inventory.Node) bool { return slices.Contains(n.FailingDroplets, d.Name) })
}

// CheckPool returns why a pool cannot serve clients of an owner's split, or nil.
func CheckPool(st *inventory.State, owner, pool string) *Obstacle {
	o := CheckAvailable(st, owner, pool)
	if o == nil && verdict.ReportOf(st, pool).IsBad(verdict.Gross) {
		return &Obstacle{pool, "fails most of its requests", "repair it first", false}
	}
	return o
}

// CheckAvailable is CheckPool regardless of the pool's responses. Maintenance of the owner is no obstacle, because it applies at any
// weights.
func CheckAvailable(st *inventory.State, owner, pool string) *Obstacle {
	switch p := st.Pools.Get(pool); {
	case pool != owner && IsInMaintenance(p):
		return &Obstacle{pool, "is in maintenance", "end its maintenance first", false}
	case p == nil || !IsHealthy(st, pool):
		return &Obstacle{pool, "has no healthy droplet", "scale it up first", true}
	case p.Desired == 0 && p.Members == nil:
		return &Obstacle{pool, "is scaled to 0", "scale it up first", true}
	}
	return nil
}

// CheckMove returns why a change of an owner's weights would fail clients that are served now, or nil.
func CheckMove(st *inventory.State, owner string, from, to inventory.SplitWeights) *Obstacle {
	before, _ := unserved(st, owner, from)
	if after, obstacle := unserved(st, owner, to); after > before {
		return obstacle
	}
	return nil
}

// unserved ranks weights by the clients that they fail, and returns a reason. The rank is a percentage, or more if no droplet responds.
func unserved(st *inventory.State, owner string, weights inventory.SplitWeights) (rank int, reason *Obstacle) {
	down := 0
	for pool, weight := range lists.ByKey(weights) {
		switch o := CheckPool(st, owner, pool); {
		case o == nil:
		case !o.failsOver:
			rank, reason = rank+weight, o
		default:
			if down++; down == len(weights) {
				return 101, o
			}
		}
	}
	return rank, reason
}

// CheckDeclared returns why the weights in a pool's backend.split cannot replace those in effect, or nil.
func CheckDeclared(st *inventory.State, p *inventory.Pool) *Obstacle {
	return CheckMove(st, p.Name, p.SplitWeights(), inventory.WeightsOf(p.Name, p.Backend.Split))
}

// IsUnused reports whether a pool is deleted, is scaled to 0 or has no weight, so that no request can reach it.
func IsUnused(st *inventory.State, p *inventory.Pool) bool {
	return p == nil || p.Desired == 0 && p.Members == nil && !p.StartsOnDemand() || hasNoWeight(st, p)
}

// hasNoWeight reports whether a pool only gets traffic through splits, and none sends it any.
func hasNoWeight(st *inventory.State, p *inventory.Pool) bool {
	for owner := range st.Pools.Values() {
		if !owner.Backend.TargetOnly && owner.SplitWeights()[p.Name] > 0 {
			return false
		}
	}
	return !p.Backend.HasRouteSplit()
}
