package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// FormerOptions are what FindFormer needs.
type FormerOptions struct {
	Node          string
	Droplets      []int64        // of DOProxy's inventory
	InventoryFile string         // the name of that inventory's file; empty: there is none
	SettingsFile  string         // doproxy.yml, for messages
	Base          haproxy.Config // doproxy's own, all but the backends
	ConfigFile    string         // that HAProxy reads
	OwnTemplate   bool           // the operator's template renders it, and knows its ports

	Mirror Mirror
	// IsPrepared says whether the cluster has its first records.
	IsPrepared func() bool
	// IsGone says whether the cloud has no droplet with an id any more. No answer is no.
	IsGone func(ctx context.Context, id int64) bool
	Logger *slog.Logger
	Now    func() time.Time // the wall clock
}

// Former is what this load balancer served before doproxy: the droplets of DOProxy's
// inventory, and the configuration that HAProxy has of them. That configuration serves
// on until all of its droplets are in the inventory and would serve under doproxy's.
type Former struct {
	o        FormerOptions
	droplets []int64        // sorted
	replaced bool           // doproxy's configuration may be in force
	gone     map[int64]bool // the cloud has no such droplet
	ports    []string       // where it takes clients, and doproxy's would not

	lookups map[int64]lookup // of the droplets that were not gone
}

// FindFormer returns what there was before doproxy; nil if that is nothing. It alone decides whether HAProxy's configuration is the
// script's, which must keep serving: that is so if the node has an inventory file, or if the script has signed a server. Any other
// configuration may be replaced immediately. Only Await needs the options from Mirror on.
func FindFormer(o FormerOptions) (*Former, error) {
	f := &Former{o: o, droplets: slices.Clone(o.Droplets), replaced: true, gone: map[int64]bool{}, lookups: map[int64]lookup{}}
	content, err := os.ReadFile(o.ConfigFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	isFromScript := o.InventoryFile != "" || haproxy.HasScriptServer(content)
	if err == nil && isFromScript && !haproxy.IsOwnFile(content) {
		f.droplets = append(f.droplets, haproxy.DropletIDs(content)...)
		f.replaced = len(f.droplets) == 0
		if !o.OwnTemplate {
			f.ports = slices.DeleteFunc(haproxy.ClientPorts(content), func(port string) bool {
				return slices.ContainsFunc(o.Base.Binds, func(b haproxy.Bind) bool { return strings.HasSuffix(b.Address, ":"+port) })
			})
		}
	}
	if f.droplets = lists.Set(f.droplets); len(f.droplets) == 0 {
		return nil, nil
	}
	return f, nil
}

// IsKept reports whether the script's configuration keeps serving until Await returns. It is false for a nil Former.
func (f *Former) IsKept() bool { return f != nil && !f.replaced }

// formerInterval is how often the former configuration is checked for whether it can go.
const formerInterval = time.Second

// Await returns nil when doproxy's configuration can take the place of the former one,
// or ctx's error. Meanwhile it reports what is missing; the last of that stands until
// HAProxy has taken doproxy's configuration.
func (f *Former) Await(ctx context.Context, reporter *Reporter) error {
	wake, cancel := f.o.Mirror.Subscribe()
	defer cancel()
	since, before := timestamp(f.o.Now), ""
	for !f.replaced {
		missing, fix := f.missing(ctx)
		if ctx.Err() != nil {
			break
		}
		if missing == "" {
			f.replaced = true
			f.o.Logger.Info("all droplets of the previous configuration are imported: switching to doproxy's configuration",
				"file", f.o.ConfigFile, "droplets", len(f.droplets)-len(f.gone))
			break
		}
		if missing != before {
			before = missing
			message := fmt.Sprintf("HAProxy keeps serving with the pre-migration %s: %s", f.o.ConfigFile, missing)
			f.o.Logger.Warn("keeping the pre-migration configuration", "reason", message, "fix", fix)
			reporter.SetConditions(SourceFormerConfig, inventory.Condition{
				Key: string(inventory.EventFormerConfiguration), Type: inventory.EventFormerConfiguration,
				Node: f.o.Node, Since: since, Message: message, Fix: fix,
			})
		}
		select {
		case <-ctx.Done():
		case <-wake:
		case <-time.After(formerInterval):
		}
	}
	return ctx.Err()
}

// missing says what keeps the former configuration in force, empty if nothing does, and
// what a person can do about it.
func (f *Former) missing(ctx context.Context) (why, fix string) {
	state := f.o.Mirror.State()
	if !f.o.IsPrepared() || state.Meta == nil || !state.Listed || state.Err != nil {
		return "the inventory is not available yet", ""
	}
	importing, refused := f.sortDroplets(ctx, state)
	switch {
	case len(refused) > 0:
		files := f.o.ConfigFile
		if f.o.InventoryFile != "" {
			files += " and " + f.o.InventoryFile
		}
		return fmt.Sprintf("some of its droplets are not imported: %s", strings.Join(refused, ", ")),
			fmt.Sprintf("import them with `doproxy droplet import FILE`, or remove them from %s and restart the agent; "+
				"`doproxy events` shows why an import failed", files)
	case importing > 0:
		return fmt.Sprintf("%d of its %d droplets are being imported", importing, len(f.droplets)), ""
	case len(f.ports) > 0:
		return fmt.Sprintf("it also listens on port %s, and doproxy's configuration would not", strings.Join(f.ports, ", ")),
			fmt.Sprintf("set haproxy.bind (for TLS, haproxy.certificate) in %s, or remove that port from %s; then restart the agent",
				f.o.SettingsFile, f.o.ConfigFile)
	}
	return f.failingChecks(ctx, state), "set the pool's port and health_path to match the application with `doproxy apply`"
}

// sortDroplets counts the former droplets that are being imported, and names those that
// will not be though they exist.
func (f *Former) sortDroplets(ctx context.Context, state *inventory.State) (importing int, refused []string) {
	reachable, requested := map[int64]bool{}, map[int64]bool{}
	for d := range state.Droplets.Values() {
		_, reachable[d.ID] = haproxy.Address(d)
	}
	for p := range state.Pools.Values() {
		for _, id := range p.Import {
			requested[id] = true
		}
	}
	for _, id := range f.droplets {
		switch {
		case reachable[id], f.gone[id]:
		case requested[id]:
			importing++
		case f.lookUpDeletion(ctx, id):
			f.gone[id] = true
		default:
			refused = append(refused, strconv.FormatInt(id, 10))
		}
	}
	return importing, refused
}

// maxLookupDelay is the longest time between two lookups of a droplet. The script shares the account's rate limit.
const maxLookupDelay = 5 * time.Minute

// lookup is when to ask the cloud about a droplet again, and the delay until then.
type lookup struct {
	next  time.Time
	delay time.Duration
}

// lookUpDeletion asks the cloud whether a droplet is gone, with exponential backoff. It returns false between two lookups.
func (f *Former) lookUpDeletion(ctx context.Context, id int64) bool {
	now := f.o.Now()
	last := f.lookups[id]
	if now.Before(last.next) {
		return false
	}
	delay := min(max(formerInterval, 2*last.delay), maxLookupDelay)
	f.lookups[id] = lookup{now.Add(delay), delay}
	return f.o.IsGone(ctx, id)
}

// withServing returns the state with the former droplets as serving that HAProxy has
// not found healthy yet: they have served. While one is down HAProxy itself sends it
// nothing. A nil Former changes nothing.
func (f *Former) withServing(state *inventory.State) *inventory.State {
	if f == nil {
		return state
	}
	droplets := state.Droplets
	for name, d := range state.Droplets.All() {
		if _, former := slices.BinarySearch(f.droplets, d.ID); !former || d.Phase != inventory.Booting || !d.Served.IsZero() {
			continue
		}
		droplets.Set(name, asServing(d))
	}
	if droplets == state.Droplets {
		return state
	}
	return state.With(state.Pools, droplets)
}

// asServing returns a droplet's record with the phase Serving.
func asServing(d *inventory.Droplet) *inventory.Droplet {
	s := *d
	s.Phase = inventory.Serving
	return &s
}
