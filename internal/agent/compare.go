package agent

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/container/registry"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/hexid"
	"github.com/doproxy/doproxy/inventory"
)

// settingsPart is what limits and ingress are called here, beside the pools.
const settingsPart = "limits and ingress"

// filePart is a part of doproxy.yml that lives in the cluster once it is there.
type filePart struct {
	name   string // "pool web", or settingsPart
	pool   string // the name of the pool; empty for settingsPart
	digest string // of the part as the file has it
	// changes are what an apply of the file would change; empty if the cluster has the
	// part as the file does.
	changes string
	// isDesired says that this is how many droplets are desired. The cluster has another
	// number whenever somebody scales, so only a change of the file matters.
	isDesired bool
}

// compareFile compares pools, limits and ingress of doproxy.yml with the cluster's.
func compareFile(cfg *config.Config, state *inventory.State) (parts []filePart) {
	for _, p := range cfg.Pools {
		parts = append(parts, comparePool(cfg, state, p)...)
	}
	if settings := state.Settings; cfg.Settings != nil {
		if settings == nil {
			settings = &inventory.Settings{}
		}
		want := *cfg.Settings
		want.Limits = want.Limits.Or(settings.Limits) // an apply keeps what the file leaves out
		want.Notifications = cmp.Or(want.Notifications, settings.Notifications)
		want.Backups = cmp.Or(want.Backups, settings.Backups)
		want.Firewalls = cmp.Or(want.Firewalls, settings.Firewalls)
		want.LoadBalancers = want.LoadBalancers.Or(settings.LoadBalancers)
		want.Defaults = want.Defaults.Or(settings.Defaults)
		want.Ingress = want.Ingress.WithPinnedIPs(settings.Ingress.PinnedIPs...)
		changes := api.DescribeChanges(api.SettingsChanges(state.Meta, settings, &want))
		parts = append(parts, filePart{name: settingsPart, digest: digest(cfg.Settings), changes: changes})
	}
	return parts
}

// comparePool compares a pool of doproxy.yml with the cluster's.
func comparePool(cfg *config.Config, state *inventory.State, p config.Pool) []filePart {
	have := state.Pools.Get(p.Name)
	pool := filePart{name: "pool " + p.Name, pool: p.Name, digest: digest(p.PoolSpec), changes: "the cluster has no such pool"}
	if have == nil {
		return []filePart{pool}
	}
	want := &inventory.Pool{PoolSpec: state.WithMaxErrorRate(withStoredContainer(p.PoolSpec, have)), Desired: have.Desired}
	if p.Name == config.OldPool && cfg.InventoryFile != "" {
		want.Max = max(want.Max, have.Max) // it was made large enough for the old inventory
	}
	pool.changes = api.DescribeChanges(api.PoolChanges(state.Meta, have, want))
	if !p.DesiredSet || p.Autoscaling.ChangesSize() && have.Autoscaling.ChangesSize() { // apply leaves the autoscaler's size
		return []filePart{pool}
	}
	desired := filePart{name: "desired of pool " + p.Name, pool: p.Name, digest: digest(p.Desired), isDesired: true}
	if p.Desired != have.Desired {
		desired.changes = fmt.Sprintf("desired: %d → %d", have.Desired, p.Desired)
		if pool.changes != "" {
			pool.changes += ", and " + desired.changes + " unless you remove that key"
		}
	}
	return []filePart{desired, pool}
}

// withStoredContainer fills in what an apply keeps of a stored container, without asking the registry. Encrypted values are not compared.
func withStoredContainer(spec inventory.PoolSpec, have *inventory.Pool) inventory.PoolSpec {
	stored := have.Template.Container
	if stored == nil || spec.Template.Container == nil {
		return spec
	}
	c := *spec.Template.Container
	spec.Template.Container, c.Registry, c.Secrets = &c, nil, stored.Secrets
	offline := func(*inventory.Container) (registry.Image, error) { return registry.Image{Digest: stored.Digest}, nil }
	change := registry.Change{Mode: registry.Apply, Stored: have, Lookup: offline, SiteNames: []string{have.Backend.HealthHost}}
	if whole, err := change.Complete(spec); err == nil {
		return whole
	}
	return spec
}

func digest(part any) string {
	text, err := json.Marshal(part)
	if err != nil {
		panic("agent: cannot encode the configuration as JSON: " + err.Error())
	}
	return hexid.ShortSum(text, 8)
}

// message says how a part differs.
func (p filePart) message(file string) string {
	return fmt.Sprintf("%s in %s differs from the cluster's version, which stays in effect; applying the file would change: %s", p.name,
		file, p.changes)
}

// applyFix says how a person brings the file's parts into the cluster.
func applyFix(file string) string { return "to apply the file, run `doproxy apply -f " + file + "`" }

// isUnapplied says whether the file has changed the part since it was agreed on.
func (p filePart) isUnapplied(agreed digests) bool {
	before, seen := agreed[p.name]
	return p.changes != "" && seen && before != p.digest
}

// isNotable says whether an operator who starts an agent should hear of the part.
func (p filePart) isNotable(agreed digests) bool {
	return p.changes != "" && !p.isDesired || p.isUnapplied(agreed)
}

// digests are those of parts of doproxy.yml, by name, from when the cluster last had them
// as the file did.
type digests map[string]string

// findUnapplied returns a condition for each part that the file has changed since it was
// agreed on, and what is agreed on now: what the cluster has as the file does, and what is
// seen for the first time.
func findUnapplied(cfg *config.Config, parts []filePart, agreed digests, since time.Time) ([]inventory.Condition, digests) {
	var conditions []inventory.Condition
	now := maps.Clone(agreed)
	for _, p := range parts {
		_, seen := agreed[p.name]
		switch {
		case p.changes == "" || !seen:
			now[p.name] = p.digest
		case p.isUnapplied(agreed):
			conditions = append(conditions, inventory.Condition{
				Key: "config " + p.name, Type: condition.ConfigDiffers, Node: cfg.Node, Pool: p.pool, Since: since, Message: p.message(cfg.File),
				Fix: applyFix(cfg.File),
			})
		}
	}
	return conditions, now
}
