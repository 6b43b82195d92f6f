package node

import (
	"bytes"
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// Every node reads every report. So the time after one grows with its size and the number of nodes, so that all nodes together write
	// reportRate bytes a second at most. That does not hold for reports so large that the longest time is too short.
	reportRate        = 1 << 20
	maxReportInterval = 5 * time.Second
	// urgentDelay collects in one report what a change of HAProxy's state brings.
	urgentDelay = 10 * time.Millisecond
)

// Source is a part of the agent that finds conditions of this node.
type Source int

// The sources, in the order in which a report has their conditions.
const (
	SourceScaleInGuard Source = iota
	SourceHAProxy
	SourceFormerConfig
	SourceConfigFile
	SourceToken
	SourceAuditTrail
	SourceResponseTimes
	SourceRegion
	SourceSavedInventory
	SourceCertificates
	SourceRoutes
	SourceProgram
	SourceEtcd
	SourceVoters
	sourceCertificateFiles
	sourceBusyPorts
	sourceUpdates
	sourceCapacity
	sourceCount
)

// ReporterOptions are what NewReporter needs. All are required.
type ReporterOptions struct {
	Self    Identity
	Keys    inventory.Keys
	Mirror  Mirror
	Store   Committer
	Leaser  inventory.Leaser // the same store's
	TTL     time.Duration    // how long a report outlives its node; whole seconds
	Journal Journal
	Logger  *slog.Logger
	Now     func() time.Time // the wall clock

	// CheckTimeout is that of HAProxy's health checks. Zero is the default.
	CheckTimeout time.Duration
}

// Reporter keeps this node's report in the store. The other parts of the node give
// it what has changed; none of those methods blocks.
type Reporter struct {
	o       ReporterOptions
	started time.Time
	changed chan struct{} // has room for one
	counted chan struct{} // likewise: there are new figures of pools, or none any more

	routes *RouteCheck // nil until SetRoutes

	mu    sync.Mutex
	facts facts

	// lacksCertificates is true from when HTTPS is off until Certificates has given HAProxy those of the store.
	lacksCertificates atomic.Bool
}

// SetRoutes has reports say whether routes are still to be tried. It is called before Run.
func (r *Reporter) SetRoutes(c *RouteCheck) { r.routes = c }

// facts are what the other parts of the node have given the Reporter.
type facts struct {
	times       timesCheck
	version     int // grows with each change of the rest
	status      haproxy.Status
	sample      haproxy.Sample
	reload      reload
	audit       audit
	conditions  [sourceCount][]inventory.Condition
	held        []*inventory.Droplet
	authorities inventory.NodeAuthorities

	cloudFingerprint string
	failingDroplets  []string
	poolErrors       map[string]inventory.ErrorRate
	uplink           inventory.Uplink
	requestSource    inventory.RequestSource
	restartingPeers  map[string]bool
	// certificates is nil until HAProxy has tried those of the cluster.
	certificates *certificateReport
	isLeaving    bool // HAProxy is about to stop
}

// NewReporter returns a Reporter that reports when it runs.
func NewReporter(o ReporterOptions) *Reporter {
	return &Reporter{
		o: o, started: timestamp(o.Now), changed: make(chan struct{}, 1), counted: make(chan struct{}, 1),
		facts: facts{status: haproxy.Status{State: haproxy.Starting}},
	}
}

// SetSample takes the last sample of HAProxy's figures.
func (r *Reporter) SetSample(s haproxy.Sample) {
	var before time.Time
	r.set(func(f *facts) {
		before, f.sample = f.sample.Counted, s
		f.conditions[SourceResponseTimes] = f.times.missingTimes(r.o.Self.Name, s, f.conditions[SourceResponseTimes])
	})
	if !s.Counted.Equal(before) {
		signal(r.counted)
	}
}

// SetConditions replaces the conditions that one source has found.
func (r *Reporter) SetConditions(from Source, conditions ...inventory.Condition) {
	r.set(func(f *facts) { f.conditions[from] = conditions })
}

// SetUpdateConditions replaces the conditions about the operating system's updates.
func (r *Reporter) SetUpdateConditions(all []inventory.Condition) {
	r.SetConditions(sourceUpdates, all...)
}

// SetPoolErrors replaces inventory.Node.PoolErrors.
func (r *Reporter) SetPoolErrors(rates map[string]inventory.ErrorRate) {
	r.set(func(f *facts) { f.poolErrors = rates })
}

// SetUplink replaces inventory.Node.Uplink, apart from its Restarting.
func (r *Reporter) SetUplink(u inventory.Uplink) {
	r.set(func(f *facts) { f.uplink = u })
}

// SetRestartingPeers replaces inventory.Uplink.Restarting.
func (r *Reporter) SetRestartingPeers(connects map[string]bool) {
	r.set(func(f *facts) { f.restartingPeers = connects })
}

// SetFailingDroplets replaces inventory.Node.FailingDroplets.
func (r *Reporter) SetFailingDroplets(names []string) {
	r.set(func(f *facts) { f.failingDroplets = names })
}

// SetCloudFingerprint reports which DigitalOcean token the node uses.
func (r *Reporter) SetCloudFingerprint(fingerprint string) {
	r.set(func(f *facts) { f.cloudFingerprint = fingerprint })
}

// SetAuthorities takes what the node has to say of the API's authorities.
func (r *Reporter) SetAuthorities(a inventory.NodeAuthorities) {
	r.set(func(f *facts) { f.authorities = a })
}

// certificateReport is what a report says of the certificates for clients.
type certificateReport struct {
	last   int64 // see inventory.Node
	tried  int64
	errors map[string]string
}

// maxCertificateErrors bounds the names in a report: what is wrong with many is mostly the same.
const maxCertificateErrors = inventory.MaxCertificateErrors

// SetSiteCertificates takes the number up to which HAProxy has the certificates of all names, and why it lacks others.
func (r *Reporter) SetSiteCertificates(last int64, errors map[string]string) {
	r.setSiteCertificates(last, 0, errors)
}

// setSiteCertificates also takes the highest number that HAProxy has tried.
func (r *Reporter) setSiteCertificates(last, tried int64, errors map[string]string) {
	names := slices.Sorted(maps.Keys(errors))
	isErrorOmitted := len(names) > maxCertificateErrors && !strings.HasPrefix(names[maxCertificateErrors], inventory.FallbackKey(""))
	if tried == last || isErrorOmitted { // a name whose error is omitted must not count as served
		tried = 0
	}
	for _, name := range names[min(len(names), maxCertificateErrors):] {
		delete(errors, name)
	}
	r.set(func(f *facts) { f.certificates = &certificateReport{last, tried, errors} })
}

// reportCertificates adds what is known of certificates to a report. An agent that has just begun does not know yet whether what its
// predecessor said still holds, and repeats it: clients are not sent elsewhere for that.
func (f *facts) reportCertificates(n, before *inventory.Node) {
	n.CertificateFiles = reportedFiles(f.status)
	switch {
	case f.certificates != nil:
		n.SiteCertificates, n.TriedCertificates, n.CertificateErrors = f.certificates.last, f.certificates.tried, f.certificates.errors
	case before != nil:
		n.SiteCertificates, n.CertificateErrors = before.SiteCertificates, before.CertificateErrors
	}
}

// Conditions returns what one source has found. The slice is shared.
func (r *Reporter) Conditions(from Source) []inventory.Condition {
	return r.current().conditions[from]
}

func (r *Reporter) set(change func(*facts)) {
	r.mu.Lock()
	change(&r.facts)
	r.facts.version++
	r.mu.Unlock()
	signal(r.changed)
}

func (r *Reporter) current() facts {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.facts
}

// Run keeps the report in the store, on a lease, until ctx ends. The lease is then
// left to expire: HAProxy runs on, and a restart of the agent that takes less than
// the lease should look like none.
func (r *Reporter) Run(ctx context.Context) error {
	backoff := inventory.Backoff{Min: minRetry, Max: maxRetry}
	for ctx.Err() == nil {
		err := r.reportOnLease(ctx, backoff.Reset)
		if ctx.Err() == nil {
			r.o.Logger.Warn("cannot report to the store", "error", err)
			r.awaitRetry(ctx, &backoff)
		}
	}
	return nil
}

// awaitRetry waits for as long as the backoff says. A store that is back, or that the node has just joined, ends the wait.
func (r *Reporter) awaitRetry(ctx context.Context, backoff *inventory.Backoff) {
	wake, cancel := r.o.Mirror.Subscribe()
	defer cancel()
	if state := r.o.Mirror.State(); state.Listed && state.Err == nil {
		wake = nil
	}
	_ = backoff.WaitOr(ctx, wake)
}

// basis is what a report is made from: comparing it costs less than making one.
type basis struct {
	inventory inventory.Revision
	facts     int // their version
	drained   bool
	missing   bool // the store has no report of this node
}

func (r *Reporter) basisOf(state *inventory.State, f *facts) basis {
	return basis{state.Inventory, f.version, isDrained(state, r.o.Self.Name), state.Nodes.Get(r.o.Self.Name) == nil}
}

// reportOnLease reports every change until ctx or the lease ends, or a write fails.
func (r *Reporter) reportOnLease(ctx context.Context, succeeded func()) error {
	lease, err := inventory.KeepLease(ctx, r.o.Leaser, r.o.TTL)
	if err != nil {
		return err
	}
	ctx = lease.Context()
	defer r.startSamples(ctx, lease.ID)()
	wake, cancel := r.o.Mirror.Subscribe()
	defer cancel()
	var last writtenReport
	droplets := dropletReport{servers: serverStates{checkTimeout: r.o.CheckTimeout}}
	for {
		state, facts := r.o.Mirror.State(), r.current()
		reported := r.basisOf(state, &facts)
		op := inventory.Overwrite(r.o.Keys, r.report(state, &facts, &droplets), lease.ID)
		if reported.missing || !bytes.Equal(op.Value, last.value) {
			if _, err := r.o.Store.Commit(ctx, inventory.Txn{Ops: []inventory.Op{op}}); err != nil {
				return err
			}
			succeeded()
			last = writtenReport{op.Value, time.Now(), facts.status.State, facts.isLeaving, facts.restartingPeers}
		}
		if r.awaitChange(ctx, wake, reported) != nil || r.awaitNextReport(ctx, last) != nil {
			return context.Cause(ctx)
		}
	}
}

// writtenReport is a report that the store has.
type writtenReport struct {
	value           []byte
	at              time.Time
	haproxy         haproxy.State
	isLeaving       bool
	restartingPeers map[string]bool
}

// lacksUrgentFacts reports whether something has changed on which addresses depend.
func (w writtenReport) lacksUrgentFacts(f facts) bool {
	hasOwnChange := f.status.State != w.haproxy || f.isLeaving != w.isLeaving
	return hasOwnChange || !maps.Equal(f.restartingPeers, w.restartingPeers)
}

// awaitChange waits until there may be more to report. Most that wakes it are the reports of other nodes.
func (r *Reporter) awaitChange(ctx context.Context, wake <-chan struct{}, reported basis) error {
	for {
		if facts := r.current(); r.basisOf(r.o.Mirror.State(), &facts) != reported {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-r.changed:
		case <-wake:
		}
	}
}

// awaitNextReport waits until all nodes have had the time to write a report as large as the last one, and then for the next tick. That
// a HAProxy has failed or is about to stop waits for neither: addresses depend on it.
func (r *Reporter) awaitNextReport(ctx context.Context, last writtenReport) error {
	size := len(last.value) * r.o.Mirror.State().Nodes.Len()
	due := last.at.Add(min(time.Duration(size)*time.Second/reportRate, maxReportInterval))
	tick := time.NewTimer(inventory.UntilTick(inventory.WriteTick))
	defer tick.Stop()
	for {
		if last.lacksUrgentFacts(r.current()) {
			return timing.Sleep(ctx, urgentDelay)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-r.changed:
		case <-tick.C:
			if !time.Now().Before(due) {
				return nil
			}
			tick.Reset(inventory.UntilTick(inventory.WriteTick))
		}
	}
}

// dropletReport is what a report says of the droplets and binds. Each part remembers what it said last.
type dropletReport struct {
	servers   serverStates
	seen      inventory.Revision // of the last sample that was the first to cover a drain, or no longer did
	outliers  outlierSearch
	latencies regionLatencies
	variants  variantMeter
	redirects redirectedChecks
	limited   rateLimitedChecks
	binds     bindReport
}

// report returns what this node has to report.
func (r *Reporter) report(state *inventory.State, f *facts, droplets *dropletReport) *inventory.Node {
	state = state.WithUpstreams()
	self, status := r.o.Self, f.status
	n := &inventory.Node{
		Name: self.Name, Version: self.Version, Features: inventory.KnownFeatures(), Started: r.started, Supervisor: self.Supervisor,
		PublicIPv4: self.PublicIPv4, PublicIPv6: self.PublicIPv6, PrivateIPv4: self.PrivateIPv4,
		Droplet:        self.Droplet,
		HTTP:           self.URLs,
		Binds:          droplets.binds.update(status.Binds, self.PublicIPv4, localAddresses),
		Applied:        inventory.Revision(status.Applied),
		ServersApplied: inventory.Revision(status.ServersApplied),
		HAProxy:        string(status.State),
		HAProxyVersion: status.Version, HAProxyPID: status.PID, HAProxySince: timing.Stamp(status.Since),
		Reloads:     int64(status.Reloads),
		Reloaded:    f.reload.id,
		ReloadError: f.reload.err,
		Error:       loadError(status),
		FormerFile:  status.FormerFile,
		RoutesDue:   r.routes.IsDue(state),
		Verified:    f.audit.id,
		Differences: f.audit.differences,
		Authorities: f.authorities, CloudFingerprint: f.cloudFingerprint, SSHHostKey: self.SSHHostKey,
		Held:       f.held,
		PoolErrors: f.poolErrors, FailingDroplets: f.failingDroplets, Uplink: f.uplink,

		TemplateWarning: status.TemplateWarning,
		Servers:         droplets.servers.update(state, f.sample),
		OutlierVotes:    droplets.outliers.update(state, self.Name, f.sample),
		RegionLatencies: droplets.latencies.update(state, f.sample),
		VariantFigures:  droplets.variants.update(state, f.sample),
	}
	if seen := inventory.Revision(f.sample.Revision); droplets.servers.isDrainBetween(droplets.seen, seen) { // each change is a write
		droplets.seen = seen
	}
	n.Seen, n.InterfaceIPs = droplets.seen, droplets.binds.addresses
	n.Uplink.Restarting = f.restartingPeers
	n.RedirectedChecks = droplets.redirects.update(state, f.sample)
	n.PassesProxyHeaders = status.PassesProxyHeaders
	n.RequestSource = f.requestSource
	n.RateLimitedChecks = droplets.limited.update(f.sample)
	if status.RejectedItems != "" {
		n.RejectedItems, n.OthersApplied = strings.Fields(status.RejectedItems), inventory.Revision(status.OthersApplied)
	}
	for _, found := range f.conditions {
		n.Conditions = append(n.Conditions, found...)
	}
	n.Conditions = slices.DeleteFunc(n.Conditions, func(c inventory.Condition) bool { // the rollout guard needs no response times
		return c.Type == condition.HAProxyUntimed && !slices.Contains(canaries(state), c.Pool)
	})
	f.reportCertificates(n, state.Nodes.Get(self.Name))
	if f.isLeaving {
		n.HAProxy = "stopping"
	}
	if isDrained(state, self.Name) {
		n.Drained = true
		n.Sessions = f.sample.Sessions + f.sample.Unseen
	}
	return n
}
