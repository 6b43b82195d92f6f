// Package inventory owns what doproxy knows: pools, their droplets, the nodes
// that balance for them, and events; the keys and the form under which a Store
// keeps them; and State, all of it as one node knows it. It imports no SDK:
// adapters to stores import it.
package inventory

import (
	"net/netip"
	"slices"
	"time"
)

// Template is what a pool's new droplets are made from. Slugs are DigitalOcean's.
type Template struct {
	Region   string   `json:"region" none:"" check:"slug" like:"nyc3"`
	Size     string   `json:"size" none:"" check:"slug" like:"s-1vcpu-1gb"`
	Image    string   `json:"image" none:"" check:"image"`
	SSHKeys  []string `json:"ssh_keys,omitempty" none:"" check:"ssh_key"`
	UserData string   `json:"user_data,omitempty" none:"" file:"user_data_file"`
	// UserDataSource stands in place of UserData.
	UserDataSource UserDataSource `json:"user_data_source,omitempty" none:"" check:"user_data_source"`
	VPC            string         `json:"vpc,omitempty" none:"" check:"uuid" fold:"lower"`
	IPv6           bool           `json:"ipv6,omitempty"`
	Monitoring     bool           `json:"monitoring,omitempty"`
	Backups        bool           `json:"backups,omitempty"`
	Tags           []string       `json:"tags,omitempty" none:"" check:"tag"`
	// Project is a name or an ID. Droplets can move between projects, so it is not part of Hash.
	Project string `json:"project,omitempty" none:"defaults.project" check:"project" changes:"nothing"`
	// Variants are the kinds of droplets that the pool may have. None is one kind, of the fields above.
	Variants []Variant `json:"variants,omitempty" none:"" most:"20"`
	// Container replaces the user data. It is the same for all variants.
	Container *Container `json:"container,omitempty"`
}

// Weights of servers in HAProxy.
const (
	// MaxWeight is the highest one (configuration manual, "weight").
	MaxWeight = 256
	// DefaultWeight is that of servers that are all alike.
	DefaultWeight = 100
	// MinWeight is what a server has at least if its weight follows from the capacity, so that one that grows in steps of a tenth
	// has ten.
	MinWeight = 10
)

// Policy bounds how a pool may change. Zero values mean the defaults named.
type Policy struct {
	BootDeadline  Duration `json:"boot_deadline,omitempty" default:"10m" min:"1s" max:"24h"`
	DrainDeadline Duration `json:"drain_deadline,omitempty" default:"5m" min:"100ms" max:"168h"`
	ScaleInOrder  string   `json:"scale_in_order,omitempty" oneof:"newest oldest dearest most-expensive least-loaded spread" alias:"most-expensive=dearest"` //nolint:lll // a tag cannot be wrapped
	Placement     string   `json:"placement,omitempty" oneof:"priority cheapest shares spread"`

	MaxAge            Duration           `json:"max_age,omitempty" none:"no limit" zero:"no limit" min:"1h" max:"8760h"`
	MaintenanceWindow *MaintenanceWindow `json:"maintenance_window,omitempty" none:"any time"`

	// StreamDrainDeadline replaces DrainDeadline for WebSockets and event streams. See PoolSpec.StreamDrainTime.
	StreamDrainDeadline Duration `json:"stream_drain_deadline,omitempty" before:"scale_in_order" none:"30s with a container and no drain_deadline, otherwise drain_deadline" min:"1s" max:"168h" changes:"haproxy"` //nolint:lll // a tag cannot be wrapped
}

// PoolSpec is what an operator writes about a pool.
type PoolSpec struct {
	Name           string   `json:"name" check:"name"`
	HostnamePrefix string   `json:"hostname_prefix" none:"the name" check:"hostname"`
	Min            int      `json:"min" min:"0" max:"1000"`
	Max            int      `json:"max" min:"1" max:"1000"`
	Template       Template `json:"template" changes:"droplets"`
	Backend        Backend  `json:"backend" changes:"haproxy"`
	Policy         Policy   `json:"policy"`
	// Autoscaling is nil for a pool whose size only requests change.
	Autoscaling *Autoscaling `json:"autoscaling,omitempty"`
	// Healing and Rollout are nil for a pool with their defaults.
	Healing *Healing       `json:"healing,omitempty"`
	Rollout *RolloutPolicy `json:"rollout,omitempty"`
	// Firewall is nil for a pool that admits only the load balancers.
	Firewall *PoolFirewall `json:"firewall,omitempty"`
	// Worker pools take no requests. It cannot change after the pool is created.
	Worker bool `json:"worker,omitempty"`
	// EphemeralData accepts that the data on a container's disk is lost with its droplet.
	EphemeralData bool `json:"ephemeral_data,omitempty" changes:"nothing"`
	// MaxSeverity caps the severity of the pool's own problems.
	MaxSeverity string `json:"max_severity,omitempty" oneof:"critical warning" changes:"nothing"`
	// Members is nil for a pool whose droplets doproxy creates from Template.
	Members *PoolMembers `json:"members,omitempty" before:"backend" none:"none" changes:"haproxy"`
}

// Pool is what is wanted of one tier of droplets, and how far that has come.
type Pool struct {
	PoolSpec
	// Desired droplets, within Min and Max unless the pool is stopped.
	Desired int `json:"desired"`
	// StoppedSize is nil unless maintenance has stopped this worker pool. Desired is then zero, and returns to this size afterwards.
	StoppedSize *int `json:"stopped_size,omitempty"`
	// DesiredBy says who set Desired last, and DesiredAt when.
	DesiredBy string    `json:"desired_by,omitempty"`
	DesiredAt time.Time `json:"desired_at,omitzero"`
	// Overrides bound what the autoscaler wants, by their sources. The leader removes those that
	// have ended.
	Overrides []SizeOverride `json:"overrides,omitempty"`
	// UnboundedSize is what the autoscaler goes back to when the schedules and overrides end that bound Desired; nil is Desired.
	UnboundedSize *int `json:"unbounded_size,omitempty"`
	// Remove names droplets asked away by name; the leader takes exactly these
	// and removes them from the list when they are gone. Sorted.
	Remove []string `json:"remove,omitempty"`
	// Import lists ids of droplets made elsewhere to take into the pool; the
	// leader tags them at the cloud, adopts them and removes them from the list. Sorted.
	Import []int64 `json:"import,omitempty"`
	// ImportUntagged are those of Import that an operator wants although they do not
	// bear the pool's tag, ImportProtected those to protect from deletion. Sorted.
	ImportUntagged  []int64 `json:"import_untagged,omitempty"`
	ImportProtected []int64 `json:"import_protected,omitempty"`
	// OpenDroplets has the IDs of imported droplets that an old load balancer may still use, from the request until the owner closes them.
	// No managed firewall restricts them. It may name droplets that no longer exist. Sorted.
	OpenDroplets []int64 `json:"open_droplets,omitempty"`
	// Cause is what changed Desired, Remove or Import last; nil in records from before that member.
	Cause *Cause `json:"cause,omitempty"`
	// Lock is nil unless a command has locked the pool. It is no part of PoolSpec, so that no file or rollback ends it.
	Lock *PoolLock `json:"lock,omitempty"`
	// Unlocked is when a command last ended a lock. An older backup does not lock the pool again.
	Unlocked time.Time `json:"unlocked,omitzero"`
	// SetBy records who set the values that another caller's file could undo.
	SetBy SetBy `json:"set_by,omitzero"`
	// Paused holds every change at the cloud for this pool; nil is not.
	Paused *Pause `json:"paused,omitempty"`
	// ManualMaintenance is nil unless a command has begun maintenance. It is no part of PoolSpec, so that no file or rollback ends it.
	ManualMaintenance *ManualMaintenance `json:"manual_maintenance,omitempty"`
	// MaintenanceEnded is when a command last ended it. An older backup does not begin it again.
	MaintenanceEnded time.Time `json:"maintenance_ended,omitzero"`

	// FormerEndpoints are those that droplets of the pool's former templates keep until they are replaced, the oldest first.
	FormerEndpoints []FormerEndpoint `json:"former_endpoints,omitempty"`
	// SizingChanges are the numbers that changed together with recent templates, the oldest first.
	SizingChanges []SizingChange `json:"sizing_changes,omitempty"`
	// PendingRoutes are requests of the backend that other pools keep until this one serves. A server sets them in the transaction that
	// changes hosts or paths, and the leader removes them.
	PendingRoutes []PendingRoute `json:"pending_routes,omitempty"`
	// MovingOptions are the options that move here with PendingRoutes, by the pool that applies them until then.
	MovingOptions map[string]Backend `json:"moving_options,omitempty"`
	// Rename is nil unless the main host has changed, and droplets may reject it. A server begins it, and the leader advances it.
	Rename *Rename `json:"rename,omitempty"`
	// Shift is nil while the weights of Backend.Split are in effect. A server begins it, and the leader advances it.
	Shift *Shift `json:"shift,omitempty"`

	// FirstRelease is nil unless the pool's first release is or was judged. A server asks for that, and the leader stores the result.
	FirstRelease *FirstRelease `json:"first_release,omitempty"`
	// CheckRun is nil unless checks are or were to run outside a rollout. A server asks for that, and the leader stores the result.
	CheckRun *CheckRun `json:"check_run,omitempty"`
	// RequestTrial is nil unless requests are or were compared with the time before a change. A server asks for that, and the leader
	// stores the result.
	RequestTrial *RequestTrial `json:"request_trial,omitempty"`
	// Releases are the recent runs of release commands, the last changed one last. They are part of the pool so that a rebuild keeps them.
	Releases []Release `json:"releases,omitempty"`
	// Awaits holds the template back until another pool has released the same image. The leader clears it.
	Awaits AwaitedRelease `json:"awaits,omitzero"`
	// Withdrawn has the credentials that were replaced or removed, the oldest first.
	Withdrawn []Withdrawal `json:"withdrawn,omitempty"`
	// ReplacedSecrets has the encrypted values that earlier versions record instead. The pool's next change moves them to Withdrawn.
	ReplacedSecrets map[string]string `json:"replaced_secrets,omitempty"`
	// RevertedSecrets names the secrets whose unfinished rotation a rollback has undone, until they are set or deleted. Sorted.
	RevertedSecrets []string `json:"reverted_secrets,omitempty"`
	// HeldSecrets has the encrypted secrets that a rollback left out, because its droplets are older. The next release gets them again.
	HeldSecrets map[string]string `json:"held_secrets,omitempty"`
	// Service is the leader's latest evidence about a release that completed without passing. It may be of an earlier generation.
	Service *Service `json:"service,omitempty"`
	// Volumes is nil unless an image of the pool has declared volumes for lasting data.
	Volumes *ImageVolumes `json:"volumes,omitempty"`

	// The rest is the leader's.

	// NextOrdinal is the number of the next name. Names are never used again.
	NextOrdinal int64 `json:"next_ordinal"`
	// Failures counts creates refused, and droplets that did not become healthy,
	// since the last one that did. No create before RetryAt.
	Failures int       `json:"failures,omitempty"`
	RetryAt  time.Time `json:"retry_at,omitzero"`
	Reason   string    `json:"reason,omitempty"` // why creates are held back, in the cloud's own words
	// EarlyDeath says which droplet died last soon after it first served, or before, among the
	// failures in a row; empty if none did.
	EarlyDeath string `json:"early_death,omitempty"`
	// BootFailure is the last of these failures if it was a container's.
	BootFailure *BootFailure `json:"boot_failure,omitempty"`
	// RefusedField is what the cloud refuses for good, so that no create can succeed
	// before it is changed: a field of the pool's template as doproxy.yml names it, such
	// as template.image, or TokenField. Empty: what Reason says may pass.
	RefusedField string `json:"refused_field,omitempty"`
	// FailedGeneration is the only one of which droplets failed in this row, while a rollout is under way; zero if others did as well.
	FailedGeneration int64 `json:"failed_generation,omitempty"`
	// Stopped is when the leader gave up creating after too many failures, until
	// an operator asks for more. Zero is not.
	Stopped time.Time `json:"stopped,omitzero"`
	// Rebalance is a request to replace droplets of variants that the pool would not have if all were made now; nil if none is
	// under way. A server sets it, and the leader takes it away when it is done.
	Rebalance *Rebalance `json:"rebalance,omitempty"`
	// RefusedVariants are those of which no droplets are made for now, by name.
	RefusedVariants []RefusedVariant `json:"refused_variants,omitempty"`
	// Outages are those of the pool's regions, by region.
	Outages []RegionOutage `json:"outages,omitempty"`
	// FailingSince is since when more than half of the droplets that serve are down; zero while they are not.
	FailingSince time.Time `json:"failing_since,omitzero"`
	// Creates are the droplets put on record in the last hour, by minute.
	Creates []Count `json:"creates,omitempty"`
	// RestoredAt is when the leader found that this record is older than the
	// droplets at the cloud: the store was restored from an old copy. Until an
	// operator scales or confirms, no droplet is removed as surplus.
	RestoredAt time.Time `json:"rewound,omitzero"`
	// AcceptedRestore is what RestoredAt was until an operator scaled. The leader clears it once lists show what the copy did not know.
	AcceptedRestore time.Time `json:"accepted_restore,omitzero"`

	// ScaleInAllowance is how many surplus droplets requests allow to remove. A server sets
	// it with Desired; the leader counts it down. See docs/architecture.md, the
	// scale-in guard.
	ScaleInAllowance int `json:"release,omitempty"`

	Silence *Silence `json:"silence,omitempty"`

	Created time.Time `json:"created,omitzero"`

	Mod Revision `json:"-"` // of the record as read; zero is not yet written

	unknown unknown
}

// TokenField is the Pool.RefusedField of a token that the cloud does not take, or that
// may not create droplets.
const TokenField = "token"

// SizeWithoutBounds returns how many droplets the pool would have without schedules and overrides.
func (p *Pool) SizeWithoutBounds() int {
	if p.UnboundedSize != nil {
		return *p.UnboundedSize
	}
	return p.WithoutStop().Desired
}

// ClearFailures lets a pool that is held back after failures create at once.
func (p *Pool) ClearFailures() {
	p.Stopped, p.Failures, p.RetryAt, p.Reason, p.RefusedField, p.FailedGeneration = time.Time{}, 0, time.Time{}, "", "", 0
	p.EarlyDeath, p.RefusedVariants, p.BootFailure = "", nil, nil
}

// ServerState is what one node's HAProxy sees of one droplet.
type ServerState struct {
	// Health is Up, Down or Unchecked. Nobody may take Unchecked for one of the others.
	Health string `json:"health"`
	// Sessions open on it now, in all of HAProxy's workers.
	Sessions int `json:"sessions"`
	// Replaced counts the workers that a reload has replaced and whose clients may
	// still send it a request.
	Replaced int `json:"replaced,omitempty"`
	// IsUsed says that the droplet drains, and HAProxy sends it new requests all the same. Revisions do not show that once a store was
	// restored: a node may be further than a record that it has never applied.
	IsUsed bool `json:"used,omitempty"`
	// Check is HAProxy's own account of the last check, for people.
	Check string `json:"check,omitempty"`
	// Rechecked is the revision of an undrained Upstream, once it has passed health checks that began after the undrain.
	Rechecked Revision `json:"rechecked,omitempty"`
}

// The values of ServerState.Health.
const (
	Up   = "up"
	Down = "down"
	// Unchecked means that HAProxy's present worker has not yet ended a check of the server, which says nothing of its health.
	// Each reload begins a worker, so that every droplet is Unchecked for some seconds then, also those that serve.
	Unchecked = "unchecked"
)

// Node is what one load balancer reports of itself. The record lives on the
// node's lease: there is one for each live node.
type Node struct {
	Name    string    `json:"name"`
	Version string    `json:"version"`
	Started time.Time `json:"started"` // the agent
	// Features is the level of the node's version: see MinLevel. Up to 1a135a5 it is not reported.
	Features int `json:"features,omitempty"`
	// CloudFingerprint identifies the node's DigitalOcean token.
	CloudFingerprint string `json:"cloud_fingerprint,omitempty"`
	// SSHHostKey is the machine's public host key, if it is known.
	SSHHostKey string `json:"ssh_host_key,omitempty"`
	// Supervisor is what starts the agent again when it ends, such as "systemd"; empty is not known.
	Supervisor string   `json:"supervisor,omitempty"`
	GRPC       string   `json:"grpc,omitempty"` // address that other machines may call, if any
	HTTP       []string `json:"http,omitempty"` // addresses that HAProxy serves on
	// Binds are the addresses at which HAProxy accepts connections from other machines, according to the file that it runs. Nil is
	// unknown, as in the reports of older agents.
	Binds []netip.AddrPort `json:"binds,omitzero"`
	// InterfaceIPs are the addresses of the machine's interfaces when Binds last changed, up to 32.
	InterfaceIPs []netip.Addr `json:"interface_ips,omitempty"`

	PublicIPv4  netip.Addr `json:"public_ipv4,omitzero"`
	PublicIPv6  netip.Addr `json:"public_ipv6,omitzero"`
	PrivateIPv4 netip.Addr `json:"private_ipv4,omitzero"`
	// Droplet is this load balancer's own id at the cloud, to which reserved IPs
	// are assigned; zero is not known.
	Droplet int64 `json:"droplet,omitempty"`

	// Applied: HAProxy runs the inventory as of this revision, which is that of a
	// change to the settings, a pool or a droplet.
	Applied Revision `json:"applied"`
	// ServersApplied: HAProxy has the servers as of this revision. It runs ahead of
	// Applied while HAProxy refuses the rest of its configuration.
	ServersApplied Revision `json:"servers_applied,omitempty"`
	// RejectedItems are the pools and ingress settings that stay at their last accepted versions, if Error is only about them.
	// OthersApplied is then the revision as of which HAProxy has everything else.
	RejectedItems []string `json:"rejected_items,omitempty"`
	OthersApplied Revision `json:"others_applied,omitempty"`
	// HAProxy is "running", which says that it serves, "starting" or "failed".
	// Whether it has taken its last configuration is in Error.
	HAProxy        string    `json:"haproxy"`
	HAProxyVersion string    `json:"haproxy_version,omitempty"`
	HAProxyPID     int       `json:"haproxy_pid,omitempty"`
	HAProxySince   time.Time `json:"haproxy_since,omitzero"`
	Reloads        int64     `json:"reloads"`
	Error          string    `json:"error,omitempty"` // of the last apply, empty once one succeeds
	// FormerFile is where the configuration is kept that served clients before doproxy replaced it; empty: there is none.
	FormerFile string `json:"former_file,omitempty"`
	// TemplateWarning names the settings that the node's custom HAProxy template ignores.
	TemplateWarning string `json:"template_warning,omitempty"`
	// PassesProxyHeaders means that this template lacks the rules that remove proxy headers by default.
	PassesProxyHeaders bool `json:"passes_proxy_headers,omitempty"`
	// RequestSource is where most of the node's recent requests came from. It is only measured while Ingress.StripsByDefault.
	RequestSource RequestSource `json:"request_source,omitempty"`

	// RoutesDue says that the node has not tried yet whether requests get to all pools that have droplets.
	RoutesDue bool `json:"routes_due,omitempty"`
	// Reloaded is the id of the last reload asked of all nodes that is done, and ReloadError why that one failed.
	Reloaded    string `json:"reloaded,omitempty"`
	ReloadError string `json:"reload_error,omitempty"`

	// Seen is the revision that HAProxy ran before Servers was sampled, so that
	// zero sessions on a server drained by then are final. It changes only when that matters for a droplet that drains.
	Seen Revision `json:"seen"`
	// Servers has every droplet that is Booting and has an address, or Draining, and of those
	// Serving only the ones that are not up: the report's size follows what is
	// unusual, not the inventory.
	Servers map[string]ServerState `json:"servers,omitempty"`
	// Held has the last records of some droplets that serve here although the store has lost them. Nodes that lack their servers
	// take them from here.
	Held []*Droplet `json:"held,omitempty"`
	// OutlierVotes are about droplets that pass their health check and that some node finds to answer far worse than the
	// others of their pool, by name.
	OutlierVotes map[string]OutlierVote `json:"outlier_votes,omitempty"`

	// RegionLatencies is how long health checks take of the droplets that are up, by pool and region: the median, and only of
	// pools that serve in more than one region. It is written anew when it has changed by much.
	RegionLatencies map[string]map[string]Duration `json:"region_latencies,omitempty"`
	// RedirectedChecks are the pools in which every passing health check is a redirect.
	RedirectedChecks []string `json:"redirected_checks,omitempty"`
	// RateLimitedChecks are the pools in which a health check has lately passed with status 429.
	RateLimitedChecks []string `json:"rate_limited_checks,omitempty"`
	// VariantFigures is how a droplet of each variant answers this node's requests, by pool and variant, for pools with more than
	// one. Variants that get few requests are left out. It is written anew when it has changed by much.
	VariantFigures map[string]map[string]VariantFigures `json:"variant_figures,omitempty"`
	// PoolErrors has this node's rates for the pools that have an incident, of which any node fails more than 1% of the requests, or that
	// some nodes reach and others do not. They cover about 10 seconds, or longer with little traffic. The sum over the nodes is the pool's
	// error rate. A rate is rewritten when it changes by a quarter, or a failing pool's percentage changes. A pool whose clients abandon
	// requests has an entry too.
	PoolErrors map[string]ErrorRate `json:"pool_errors,omitempty"`
	// FailingDroplets names up to 100 droplets that fail most of this node's requests.
	FailingDroplets []string `json:"failing_droplets,omitempty"`

	// SiteCertificates is the highest SiteCertificate.Number up to which the node's HAProxy has a certificate of each name.
	// CertificateErrors says by name why it has not the newest one.
	SiteCertificates  int64             `json:"site_certificates,omitempty"`
	CertificateErrors map[string]string `json:"certificate_errors,omitempty"`
	// TriedCertificates is set while a name holds SiteCertificates back. Up to this number, HAProxy lacks only those of CertificateErrors.
	TriedCertificates int64 `json:"tried_certificates,omitempty"`
	// CertificateFiles are the certificates that the node serves from haproxy.certificate.
	CertificateFiles []CertificateFile `json:"certificate_files,omitempty"`

	// Uplink is what the node has found out about the public network.
	Uplink Uplink `json:"uplink,omitzero"`

	// Drained says that the node knows that it is drained.
	Drained bool `json:"drained,omitempty"`
	// Sessions of clients now, reported only while the node is drained.
	Sessions int `json:"sessions,omitempty"`
	// Conditions of this node, such as servers that its scale-in guard holds.
	Conditions []Condition `json:"conditions,omitempty"`
	// Verified is the id of the last Verify that is done, Differences what it found.
	Verified    string       `json:"verified,omitempty"`
	Differences []Difference `json:"differences,omitempty"`
	// Authorities is what the node says of those of the API.
	Authorities NodeAuthorities `json:"authorities,omitzero"`

	Mod Revision `json:"-"`

	unknown unknown
}

// ErrorRate is a pool's requests and failures per second on one node.
type ErrorRate struct {
	Requests    float64 `json:"requests"`
	AppErrors   float64 `json:"app_errors,omitempty"`
	ProxyErrors float64 `json:"proxy_errors,omitempty"`
	// CutOff is the part of AppErrors whose responses did not finish, and Abandoned the part of ProxyErrors whose clients gave up. Older
	// versions omit both.
	CutOff    float64 `json:"cut_off,omitempty"`
	Abandoned float64 `json:"abandoned,omitempty"`
	// Failures is the number of failed requests behind the rates. Older versions omit it.
	Failures int64 `json:"failures,omitempty"`
	// Burst is the number of all failures since the pool last served well, while they are few and close together. Older versions omit it.
	Burst int64 `json:"burst,omitempty"`
	// LatestRequests and LatestFailures are the counts of about the last 10 seconds. They are set only until a pool has recovered.
	LatestRequests int64 `json:"latest_requests,omitempty"`
	LatestFailures int64 `json:"latest_failures,omitempty"`
	// IsUnconfirmed means that the pool was failing, and no request has shown its recovery since.
	IsUnconfirmed bool `json:"unconfirmed,omitempty"`
	// Paths are the few that have failed most often lately, masked as in FailingPaths. Spaces separate them, so that rates stay comparable.
	Paths string `json:"paths,omitempty"`
	// AbandonedPercent is the share of the last minutes' requests whose clients gave up, whether or not those count as failures, and
	// AbandonedPaths is Paths for them. They may be the only members that are set. Older versions omit both.
	AbandonedPercent int64  `json:"abandoned_percent,omitempty"`
	AbandonedPaths   string `json:"abandoned_paths,omitempty"`
}

// Health of a droplet as this node sees it: that of its report, or up for a
// Serving droplet that the node has applied and does not report otherwise.
func (n *Node) Health(d *Droplet) ServerState {
	if s, ok := n.Servers[d.Name]; ok {
		return s
	}
	if n.isUsuallyUp(d) {
		return ServerState{Health: Up}
	}
	return ServerState{Health: Unchecked}
}

// isUsuallyUp says that the node finds the droplet up unless its report names it.
func (n *Node) isUsuallyUp(d *Droplet) bool {
	return d.Phase == Serving && n.AppliedServers() >= d.Mod && n.HAProxy == "running"
}

// AppliedServers is the revision as of which the node's HAProxy has its servers.
func (n *Node) AppliedServers() Revision { return max(n.Applied, n.ServersApplied) }

// Event is what happened and why.
type Event struct {
	ID      string    `json:"id"` // ULID: in order of time
	Time    time.Time `json:"time"`
	Type    EventType `json:"type"`
	Pool    string    `json:"pool,omitempty"`
	Droplet string    `json:"droplet,omitempty"`
	Node    string    `json:"node,omitempty"`
	Message string    `json:"message"`
	// Fix is what a person can do about it: a command or a setting; empty when there
	// is nothing to do.
	Fix string `json:"fix,omitempty"`
	// Parameters are the facts in the message, for programs, by names that the
	// documentation of Type gives.
	Parameters map[string]string `json:"parameters,omitempty"`

	Mod Revision `json:"-"` // at which it was recorded

	unknown unknown
}

// Meta names the cluster. The first agent writes it, once.
type Meta struct {
	UID    string `json:"uid"` // in the tag of every droplet of this cluster
	Schema int    `json:"schema"`
	// Moved: the inventory is in another store now, or about to be. Schema is then
	// one that no doproxy knows, so that an older one keeps its hands off too.
	Moved   *Move     `json:"moved,omitempty"`
	Created time.Time `json:"created"`
	// Rebuilt is when the inventory was begun anew from the cloud's tags.
	Rebuilt time.Time `json:"rebuilt,omitzero"`
	// AwaitsRestore says that no node remembered the cluster when it was rebuilt, and no backup has brought its credentials back yet.
	AwaitsRestore bool `json:"awaits_restore,omitempty"`
	// Former are the uids of clusters that this one has replaced in its store, by
	// request. Nodes that knew one of them follow this one.
	Former []string `json:"former,omitempty"`
	// HasRoles, ModernCiphers and AbortsOnClose select no default. New records have them because the previous release, as a leader or
	// after a downgrade, uses unsafe defaults without them.
	HasRoles      bool `json:"has_roles,omitempty"`
	ModernCiphers bool `json:"modern_ciphers,omitempty"`
	AbortsOnClose bool `json:"aborts_on_close,omitempty"`
	// HashKey is the secret key of the hashes that stand for secrets, in hex: see HashSecret. A cluster that is older than
	// it gets one from the first agent that knows it.
	HashKey string `json:"hash_key,omitempty"`

	Mod Revision `json:"-"`

	unknown unknown
}

// replaces says whether nodes that knew the cluster before are to follow this one.
func (m *Meta) replaces(before *Meta) bool {
	return m != nil && before != nil && m.UID != before.UID && slices.Contains(m.Former, before.UID)
}

// Move says where an inventory went.
type Move struct {
	From string    `json:"from,omitempty"`
	To   string    `json:"to"` // "etcd" or "raft"
	At   time.Time `json:"at"`
	By   string    `json:"by,omitempty"` // the run of the move that says so
	// Pending: it is not there yet.
	Pending bool `json:"pending,omitempty"`
}

// Schema is the version of the records that this program writes.
const Schema = 1
