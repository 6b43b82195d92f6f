package launch

import (
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
)

// checkConflicts reports the settings of a new cluster's file that cannot work together, as `doproxy apply` would.
func (pl *planner) checkConflicts(file string) error {
	st := &inventory.State{Settings: &pl.shared.Settings}
	var empty []conflict.Conflict
	for _, p := range pl.shared.Pools {
		st.Pools.Set(p.Name, &inventory.Pool{PoolSpec: p.PoolSpec, Desired: p.Desired})
		if !p.DesiredSet {
			empty = append(empty, conflict.FindEmpty(&p.PoolSpec)...)
		}
	}
	var fatal []string
	for _, c := range slices.Concat(conflict.Find(st), empty, findInheritedPorts(st), findCatchAlls(st)) {
		if c.IsFatal {
			fatal = append(fatal, describeConflict(c))
		} else {
			pl.warnOf(c)
		}
	}
	if len(fatal) > 0 {
		return misused(file + ": " + strings.Join(fatal, "; ") + "; nothing was changed")
	}
	return nil
}

// findInheritedPorts checks each linked pool's own port against the variables that it will get from its source.
func findInheritedPorts(st *inventory.State) (all []conflict.Conflict) {
	for _, p := range st.SortedPools() {
		source := st.Pools.Get(p.Template.Source())
		if source == nil || !release.CanShare(&source.Template) {
			continue
		}
		linked := release.Inherit(p.PoolSpec, source.Template.Container)
		all = append(all, conflict.FindSecondPort(p.Name, linked.Template.Container)...)
	}
	return all
}

// findCatchAlls returns a conflict for each pool after the first that matches every request.
func findCatchAlls(st *inventory.State) (all []conflict.Conflict) {
	var first string
	for _, p := range st.SortedPools() {
		switch {
		case !slices.Contains(routing.Claims(&p.PoolSpec), routing.Match{}):
		case first == "":
			first = p.Name
		default:
			all = append(all, conflict.SecondCatchAll(&p.PoolSpec, first))
		}
	}
	return all
}

func (pl *planner) warnOf(conflicts ...conflict.Conflict) {
	for _, c := range conflicts {
		pl.console.Warnf("%s", describeConflict(c))
	}
}

func describeConflict(c conflict.Conflict) string {
	text := c.Field + ": " + c.Text()
	if c.Pool == "" {
		return text
	}
	return "pool " + c.Pool + ": " + text
}
