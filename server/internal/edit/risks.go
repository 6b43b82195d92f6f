package edit

import (
	"context"
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/inventory"
)

// CheckRisks rejects what would lose data, expose a service or have no effect, if the requests are the first to ask for it. planned are
// their results from PlanPool, in the same order. A restore asks for nothing new, and a deploy for none of these settings.
func (e *Editor) CheckRisks(ctx context.Context, st *inventory.State, requests []*PoolRequest, planned []*inventory.Pool) error {
	if len(requests) == 0 {
		return nil
	}
	after := conflict.StateAfter(st, requests[0].Settings, planned)

	var v api.Violations
	for i, w := range requests {
		if w.IsRestore() || w.Deploy != nil {
			continue
		}
		asked := conflict.Request{
			Pool: planned[i], HasSize: w.HasDesired() || w.allowsEmpty, HasMode: w.hasMode, SameAsSecret: e.sameAsSecret(ctx, st, planned[i]),
			SQLiteSecrets: w.sqliteSecrets(st),
		}
		for _, risk := range conflict.FindNewRisks(st, after, asked) {
			v.Check(false, w.Prefix+risk.Field, nil, risk.Text())
		}
	}
	return v.Err()
}

// sameAsSecret returns the variables of next that have the value of a stored secret which stays.
func (e *Editor) sameAsSecret(ctx context.Context, st *inventory.State, next *inventory.Pool) (names []string) {
	stored, c := st.Pools.Get(next.Name), next.Template.Container
	if stored == nil || stored.Template.Container == nil || c == nil {
		return nil
	}
	for name, sealed := range stored.Template.Container.Secrets {
		value, isVariable := c.Env[name]
		if !isVariable || c.Secrets[name] != sealed {
			continue
		}
		if plain, err := e.Secrets.Decrypt(ctx, st, next.Name, name, sealed); err == nil && plain == value {
			names = append(names, name)
		}
	}
	return names
}

// sqliteSecrets returns the secrets that a request adds, and whose values name a SQLite database.
func (w *PoolRequest) sqliteSecrets(st *inventory.State) []string {
	stored := st.Pools.Get(w.Spec.Name)
	if stored == nil || stored.Template.Container == nil {
		return w.givenSQLite
	}
	return slices.DeleteFunc(slices.Clone(w.givenSQLite), func(name string) bool { return stored.Template.Container.Secrets[name] != "" })
}
