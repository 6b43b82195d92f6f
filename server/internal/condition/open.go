package condition

import (
	"fmt"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
)

// openDroplets returns a condition if a pool has imported droplets that are not closed yet.
func openDroplets(st *inventory.State, p *inventory.Pool) []inventory.Condition {
	names := st.OpenDroplets(p)
	if len(names) == 0 {
		return nil
	}
	const most = 5
	return []inventory.Condition{{
		Key: string(condition.ImportOpen) + " " + p.Name, Type: condition.ImportOpen, Pool: p.Name,
		Message: fmt.Sprintf("pool %s has imported droplets that are still open to whoever reached them before: %s",
			p.Name, prose.List(names, most)),
		Fix: "once no client uses the old load balancer, run `" + inventory.CloseCommand(p.Name) + "`",
	}}
}
