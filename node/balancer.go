package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
)

// HAProxy is what a Balancer needs of the driver of this node's HAProxy; *haproxy.Sync
// is one.
type HAProxy interface {
	// Apply makes cfg what is wanted and returns at once. The revision appears in the
	// status when it has taken effect.
	Apply(cfg haproxy.Config, revision int64)
	// Sample returns the last figures; their time is zero before there are any.
	Sample() haproxy.Sample
	// Wait blocks until isMet is true of the status.
	Wait(ctx context.Context, isMet func(haproxy.Status) bool) (haproxy.Status, error)
}

// BalancerOptions are what NewBalancer needs. All but Former are required.
type BalancerOptions struct {
	Node       string         // the name of this node
	Base       haproxy.Config // all but the backends
	ConfigFile string         // that HAProxy reads
	SavedFile  string         // where the last inventory is kept; see inventory.StateFile
	Former     *Former        // what the node served before doproxy; nil if nothing

	HAProxy  HAProxy
	Mirror   Mirror
	Reporter *Reporter
	Journal  Journal
	Logger   *slog.Logger
	Now      func() time.Time // the wall clock
}

// Balancer brings this node's HAProxy to what the inventory says, but for what the
// scale-in guard holds.
type Balancer struct {
	o       BalancerOptions
	tracker *haproxy.Tracker
	saved   *inventory.StateFile
	ready   chan struct{} // closed when HAProxy may have doproxy's configuration

	// Run's own.
	applied applied
	staged  nodePools
	save    <-chan time.Time // when the copy on disk is due; nil: it is up to date
	unsaved time.Time        // since when it is not; zero: it is
	recheck <-chan time.Time // when held servers are looked at again; nil: none is held
	// retryHTTPS fires when HTTPS, which waits for its certificates, is tried again.
	retryHTTPS <-chan time.Time
}

const certificatesPoll = 50 * time.Millisecond

// applied is what HAProxy was last brought to.
type applied struct {
	state    *inventory.State // as the scale-in guard left it; nil before the first
	revision inventory.Revision
	closing  bool
	nodes    []haproxy.Node
	canaries []string
	region   string
	entrance entrance
	held     []*inventory.Droplet // by any node
	saved    savedRecords
}

// savedRecords are the records that HAProxy does not depend on, and that a rebuild takes from the node's disk.
type savedRecords struct {
	meta         *inventory.Meta
	settings     *inventory.Settings
	members      inventory.Map[string, *inventory.Member]
	tokens       inventory.Map[string, *inventory.Token]
	certificates inventory.Map[string, *inventory.Certificate]
	recoveryKeys inventory.Map[string, *inventory.RecoveryKey]
}

// NewBalancer returns a Balancer that does nothing until Run. The mirror has still what was saved: the scale-in guard compares what the
// store says with it.
func NewBalancer(o BalancerOptions) *Balancer {
	b := &Balancer{
		o: o, tracker: haproxy.NewTracker(o.Base), saved: inventory.NewStateFile(o.SavedFile), ready: make(chan struct{}),
	}
	if saved := o.Mirror.State(); saved.Meta != nil {
		b.applied.state = saved
	}
	return b
}

// Ready is closed when HAProxy may have doproxy's configuration: at once, unless the
// node served something before doproxy.
func (b *Balancer) Ready() <-chan struct{} { return b.ready }

const (
	// The copy on disk is written when nothing has changed for saveQuiet, and is behind for saveWithin at most. A node needs it if it
	// starts without the store, or with a store that has lost records.
	saveQuiet, saveWithin = 10 * time.Second, time.Minute
	// holdInterval is how often the scale-in guard looks at the servers that it holds.
	holdInterval = 2 * time.Second
)

// Run applies each change of pools and droplets, and keeps the copy on disk, until
// ctx ends.
func (b *Balancer) Run(ctx context.Context) error {
	if b.o.Former != nil {
		if b.o.Former.Await(ctx, b.o.Reporter) != nil {
			return nil
		}
		go b.endFormer(ctx)
	}
	close(b.ready)
	wake, cancel := b.o.Mirror.Subscribe()
	defer cancel()
	for {
		b.apply(b.o.Mirror.State())
		select {
		case <-ctx.Done():
			if b.save != nil {
				b.saveState()
			}
			return nil
		case <-wake:
		case <-b.recheck:
			b.recheck = nil
		case <-b.retryHTTPS:
		case <-b.save:
			b.saveState()
		}
	}
}

// endFormer ends the condition that the former configuration serves, once HAProxy runs
// doproxy's: droplets that leave are deleted from then on.
func (b *Balancer) endFormer(ctx context.Context) {
	if _, err := b.o.HAProxy.Wait(ctx, func(s haproxy.Status) bool { return s.ServersApplied > 0 }); err == nil {
		b.o.Reporter.SetConditions(SourceFormerConfig)
	}
}

// apply brings HAProxy to a state, if it may have it and does not have it yet.
func (b *Balancer) apply(state *inventory.State) {
	want := applied{
		revision: state.Inventory, closing: isDrained(state, b.o.Node), nodes: clusterNodes(state), canaries: comparedPools(state),
		region: regionOf(b.o.Base, state, b.o.Node), entrance: entranceOf(state), held: scalein.HeldByNodes(state),
		saved: savedRecords{state.Meta, state.Settings, state.Members, state.Tokens, state.Certificates, state.RecoveryKeys},
	}
	// HTTPS starts with the certificates that the store already has, as after a restore, and not with the self-signed fallback.
	if want.entrance.https != nil && b.applied.entrance.https == nil && state.SiteCertificates.Len() > 0 &&
		b.o.Reporter.lacksCertificates.Load() {
		want.entrance.https, b.retryHTTPS = nil, time.After(certificatesPoll)
	}
	if !b.isTrusted(state) || !b.isDue(want) {
		return
	}
	next, holds := scalein.KeepServing(b.applied.state, state, b.health)
	next = keepUpstreams(b.applied.state, next)
	if len(holds) > 0 {
		b.recheck = time.After(holdInterval)
	}
	hasNewHolds := b.reportHolds(holds, scalein.ToReport(state, next, holds, b.health))
	cfg := b.tracker.Wanted(b.o.Former.withServing(want.entrance.served(b.staged.of(next, b.o.Node))), want.region)
	cfg.Closing, cfg.Nodes, cfg.Canaries = want.closing, want.nodes, want.canaries
	want.entrance.set(&cfg)
	cfg.Counted = lists.Set(cfg.Counted, cfg.Canaries, stagedPools(state))
	b.o.HAProxy.Apply(cfg, int64(state.Inventory))
	want.state = next
	b.applied = want
	switch {
	case !state.Listed:
	case hasNewHolds: // the store has nothing of these servers that the next agent could use
		b.saveState()
	default:
		if b.unsaved.IsZero() {
			b.unsaved = time.Now()
		}
		b.save = time.After(min(saveQuiet, saveWithin-time.Since(b.unsaved)))
	}
}

// isDue says whether HAProxy is to be brought to what is wanted: something of it is new, or
// held servers are to be looked at again.
func (b *Balancer) isDue(want applied) bool {
	return b.applied.revision == 0 || want.revision != b.applied.revision || want.saved != b.applied.saved ||
		want.closing != b.applied.closing || !slices.Equal(want.nodes, b.applied.nodes) ||
		!slices.Equal(want.canaries, b.applied.canaries) || want.region != b.applied.region ||
		!reflect.DeepEqual(want.entrance, b.applied.entrance) || !slices.Equal(want.held, b.applied.held) ||
		b.recheck == nil && len(b.o.Reporter.Conditions(SourceScaleInGuard)) > 0
}

// isTrusted says whether HAProxy may have a state. Without its meta record there is
// no cluster, only an empty store. A state from disk is older than what HAProxy runs,
// and than its file: it counts only where there is neither.
func (b *Balancer) isTrusted(state *inventory.State) bool {
	if state.Meta == nil || state.Listed {
		return state.Meta != nil
	}
	_, err := os.Stat(b.o.ConfigFile)
	return errors.Is(err, fs.ErrNotExist)
}

// health returns what HAProxy finds of a droplet. It may have said nothing of one that served: an agent may have just started, and HAProxy
// may have been started with an older file.
func (b *Balancer) health(d *inventory.Droplet) string {
	h, _ := b.o.HAProxy.Sample().Server(d.Pool, haproxy.ServerName(d.ID))
	return healthOf(h)
}

func (b *Balancer) saveState() {
	b.save, b.unsaved = nil, time.Time{}
	err := b.saved.Save(b.applied.state)
	if err != nil {
		b.o.Logger.Error("cannot save the inventory to disk", "error", err)
	}
	b.reportUnsaved(err)
}

// saveRetryInterval is the time from a failed write of the inventory to the next.
const saveRetryInterval = 30 * time.Second

// reportUnsaved reports that the last inventory is not on disk, for as long as that is so, and has it written again.
func (b *Balancer) reportUnsaved(err error) {
	before := b.o.Reporter.Conditions(SourceSavedInventory)
	if err == nil {
		if len(before) > 0 {
			b.o.Reporter.SetConditions(SourceSavedInventory)
		}
		return
	}
	node := b.o.Reporter.o.Self.Name
	c := inventory.Condition{
		Key: string(condition.NodeUnsaved), Type: condition.NodeUnsaved, Node: node, Since: timing.StampNow(),
		Message: fmt.Sprintf("%s cannot save the inventory, and would start with a stale copy if the store is down: %v", node, err),
		Fix:     cmp.Or(inventory.DiskFix(err), "give the agent's user write access to "+filepath.Dir(b.o.SavedFile)),
	}
	if len(before) > 0 {
		c.Since = before[0].Since
	}
	b.o.Reporter.SetConditions(SourceSavedInventory, c)
	b.save = time.After(saveRetryInterval)
}
