package release

import "github.com/doproxy/doproxy/inventory"

// CurrentRollout returns the last rollout of a pool. If its template never changed, that is a complete one of its first generation, which
// is not stored.
func CurrentRollout(st *inventory.State, p *inventory.Pool) *inventory.Rollout {
	if r := st.Rollouts.Get(p.Name); r != nil {
		return r
	}
	number := inventory.CurrentGeneration(st, p)
	return &inventory.Rollout{Pool: p.Name, Generation: number, Stable: number, Phase: inventory.RolloutComplete, Guard: firstGuard(p)}
}

// FirstGeneration returns the generation of a pool whose template never changed.
func FirstGeneration(p *inventory.Pool) *inventory.Generation {
	return &inventory.Generation{
		Pool: p.Name, Number: 1, Trigger: inventory.TriggerTemplate, Template: p.Template, Created: p.Created, Completed: p.Created,
	}
}
