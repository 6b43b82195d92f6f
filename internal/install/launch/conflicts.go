package launch

import (
	"strings"

	"github.com/doproxy/doproxy/internal/model/conflict"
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
	for _, c := range append(conflict.Find(st), empty...) {
		text := c.Field + ": " + c.Text()
		if c.Pool != "" {
			text = "pool " + c.Pool + ": " + text
		}
		if c.IsFatal {
			fatal = append(fatal, text)
		} else {
			pl.console.Warnf("%s", text)
		}
	}
	if len(fatal) > 0 {
		return misused(file + ": " + strings.Join(fatal, "; ") + "; nothing was changed")
	}
	return nil
}
