package warning

import (
	"context"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/scope"
)

// Conflicts are the settings that cannot work after a change.
type Conflicts struct {
	// named are in the pools and settings that the request names, by pool. The key of the settings is empty.
	named map[string][]conflict.Conflict
	// elsewhere are those that the change causes in other pools or in the settings.
	elsewhere []conflict.Conflict
}

// FindConflicts checks a change as a whole. settings is nil if the request has none, and prefix returns what precedes a pool's fields in
// errors. A fatal conflict is an error only if the change introduces it, so that a stored pool can still be changed in other ways.
func FindConflicts(ctx context.Context, st *inventory.State, settings *pb.Settings, pools []*inventory.Pool, prefix func(string) string) (
	*Conflicts, error,
) {
	after := &inventory.State{
		Pools: st.Pools, Settings: st.Settings, Nodes: st.Nodes, Members: st.Members, SiteCertificates: st.SiteCertificates,
	}
	isNamed := map[string]bool{"": settings != nil}
	if settings != nil {
		after.Settings = new(api.SettingsFromProto(settings))
	}
	for _, p := range pools {
		after.Pools.Set(p.Name, p)
		isNamed[p.Name] = true
	}
	found := &Conflicts{named: map[string][]conflict.Conflict{}}
	now := time.Now()
	ofHosts, standing := hostCertificates(st, after, now)
	all := slices.Concat(exposures(st, after), conflict.FindAfter(st, after), earlyRedirects(after), ofHosts, newOriginHosts(st, after, now))
	if len(all) == 0 {
		return found, nil
	}
	var v api.Violations
	before, own := append(conflict.Find(st), standing...), scope.Visible(ctx, st)
	for _, c := range all {
		switch isNew := !slices.Contains(before, c); {
		case isNew && c.IsFatal && isNamed[c.Pool]:
			v.Check(false, prefix(c.Pool)+c.Field, c.Value, c.Message)
		case isNamed[c.Pool]:
			found.named[c.Pool] = append(found.named[c.Pool], c)
		case isNew && c.Pool == "":
			found.elsewhere = append(found.elsewhere, c)
		case isNew && own.Pools.Get(c.Pool) != nil:
			c.Value = "in pool " + c.Pool + ", " + c.Value
			found.elsewhere = append(found.elsewhere, c)
		}
	}
	return found, v.Err()
}

// next returns the conflicts to report with a pool, or with the settings. The first call also gets those elsewhere.
func (c *Conflicts) next(pool string) []conflict.Conflict {
	all := slices.Concat(c.named[pool], c.elsewhere)
	c.elsewhere = nil
	return all
}

// WarnPool adds a pool's conflicts to its message.
func (c *Conflicts) WarnPool(m *pb.Pool) {
	for _, x := range c.next(api.ID(m.GetName())) {
		m.Warnings = append(m.Warnings, &pb.PoolWarning{Field: x.Field, Message: x.Text(), Disruptive: x.IsDisruptive})
	}
}

// WarnSettings adds the settings' conflicts to their message.
func (c *Conflicts) WarnSettings(m *pb.Settings) {
	for _, x := range c.next("") {
		m.Warnings = append(m.Warnings, &pb.SettingsWarning{Field: x.Field, Message: x.Text(), Disruptive: x.IsDisruptive})
	}
}

// WarnAll adds the conflicts to the responses of an Apply.
func (c *Conflicts) WarnAll(responses []*pb.ApplyResponse) {
	for _, r := range responses {
		if settings := r.GetSettings(); settings != nil {
			c.WarnSettings(settings.GetSettings())
		} else {
			c.WarnPool(r.GetPool().GetPool())
		}
	}
}
