package launch

import (
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
)

// checkConflicts reports the settings of a new cluster's file that cannot work together, as `doproxy apply` would.
func (pl *planner) checkConflicts(file string) error {
	st := &inventory.State{Settings: &pl.shared.Settings}
	for _, p := range pl.shared.Pools {
		st.Pools.Set(p.Name, &inventory.Pool{PoolSpec: p.PoolSpec, Desired: p.Desired})
	}
	var fatal []string
	for _, c := range slices.Concat(conflict.Find(st), findInheritedPorts(st), findCatchAlls(st)) {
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

// checkRisks rejects a new cluster's pools as `doproxy apply` would. They are the file's, in its order, with their images' volumes.
func (pl *planner) checkRisks(pools []*inventory.Pool) error {
	if pl.backup != nil || pl.folder.read().UID != "" { // a recovery asks for nothing new
		return nil
	}
	empty, sources := inventory.NewState(), pl.shared.Sources
	after := conflict.StateAfter(empty, &pl.shared.Settings, pools)

	var risks []conflict.Conflict
	for i, p := range pools {
		hasSize := pl.shared.Pools[i].DesiredSet || sources.AllowsEmpty(p.Name)
		asked := conflict.Request{Pool: p, HasSize: hasSize, HasMode: sources.HasMode(p.Name)}
		if c := pl.shared.Pools[i].Template.Container; c != nil {
			asked.SQLiteSecrets = conflict.SQLiteAmong(c.Secrets)
		}
		risks = append(risks, conflict.FindNewRisks(empty, after, asked)...)
	}
	if len(risks) == 0 {
		return nil
	}
	return misused(pl.file + ": " + strings.Join(lists.Map(risks, describeConflict), "; ") + "; nothing was changed")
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
