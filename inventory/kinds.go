package inventory

import (
	"net/netip"
	"slices"
	"strings"
)

// Kind is one kind of record. Whatever deals with records of all kinds goes by kinds: the
// mirror, a node's copy on disk, a move to another store, and the table in
// docs/architecture.md.
type Kind struct {
	// Layout is the key below the cluster's prefix. Names in it stand in angle brackets.
	Layout string
	// Value says for people what the record holds, and Writer who writes it.
	Value, Writer string
	Lifetime      Lifetime
	// IsSaved says that each node keeps a copy on disk: of what its HAProxy is made of,
	// and what a lost inventory is rebuilt from.
	IsSaved bool
	// IsBackedUp says that `doproxy backup` has it.
	IsBackedUp bool
	// IsWrittenAnew says that a move to another store does not copy it: its writer writes
	// it there by itself, or has to ask again for what expires soon.
	IsWrittenAnew bool

	// IsFrequent says that the record changes every few seconds: who follows a mirror is not woken
	// for it alone.
	IsFrequent bool

	// field is where a State has the record; nil if no State has it.
	field field
}

// Lifetime is how long a record stays.
type Lifetime string

const (
	// Kept records stay until somebody deletes them.
	Kept Lifetime = "until deleted"
	// Leased records go when their writer is gone.
	Leased Lifetime = "while its writer lives"
	// Expiring records go by themselves after some time.
	Expiring Lifetime = "expires"
)

// The kinds of records. A new one is an entry here and in kinds, its type, and a row in docs/disaster-recovery.md#what-survives: see
// docs/architecture.md. Those with a capital letter are what other packages ask ParseKey for.
var (
	metaKind = &Kind{
		Layout:   metaKey,
		Value:    "cluster uid, schema version, previous uids, and the key for hashing secrets",
		Writer:   "the first agent, once; `rebuild`",
		Lifetime: Kept, IsWrittenAnew: true,
		field: one(func(s *State) **Meta { return &s.Meta }),
	}
	migrationKind = &Kind{
		Layout:   migrationKey,
		Value:    "an incomplete migration into this store",
		Writer:   "`store migrate`",
		Lifetime: Kept, IsWrittenAnew: true,
		field: anyValue{func(s *State, kv KV) { s.arriving = kv.Key != "" }},
	}
	SettingsKind = &Kind{
		Layout:   settingsKey,
		Value:    "cluster limits and ingress settings",
		Writer:   "any node, guarded",
		Lifetime: Kept, IsSaved: true, IsBackedUp: true,
		field: limitedField{settingsField{one(func(s *State) **Settings { return &s.Settings })}},
	}
	PoolKind = &Kind{
		Layout: poolFolder + "<pool>",
		Value: "desired state (template, backend, policy, desired, min, max, requested removals, pause, scale-in allowance) and leader " +
			"state (next ordinal, creates in the last hour, failures, backoff reason)",
		Writer:   "any node, guarded by revision",
		Lifetime: Kept, IsSaved: true, IsBackedUp: true,
		field: protectedField{limitedField{many(name, func(s *State) *Pools { return &s.Pools })}},
	}
	DropletKind = &Kind{
		Layout:   dropletFolder + "<pool>/<name>",
		Value:    "one droplet",
		Writer:   "the leader, fenced; `protected`: any node, guarded by droplet and pool",
		Lifetime: Kept, IsSaved: true,
		field: dropletField{},
	}
	nodeKind = &Kind{
		Layout:   nodeFolder + "<node>",
		Value:    "a node's report",
		Writer:   "that node",
		Lifetime: Leased, IsWrittenAnew: true,
		field: many(name, func(s *State) *Map[string, *Node] { return &s.Nodes }),
	}
	memberKind = &Kind{
		Layout:   memberFolder + "<node>",
		Value:    "a known node, alive or not: addresses, droplet, when it became unresponsive or was drained, last requested restart",
		Writer:   "that node once, the leader (liveness), any node (the rest)",
		Lifetime: Kept, IsSaved: true,
		field: many(name, func(s *State) *Map[string, *Member] { return &s.Members }),
	}
	AssignmentKind = &Kind{
		Layout:   assignmentFolder + "<address>",
		Value:    "the intended holder of a reserved IP, and why it moved",
		Writer:   "the leader, fenced; manual failover: any node",
		Lifetime: Kept,
		field:    many(netip.ParseAddr, func(s *State) *Map[netip.Addr, *Assignment] { return &s.Assignments }),
	}
	DNSKind = &Kind{
		Layout:   dnsFolder + "<name>",
		Value:    "the DNS records that doproxy manages",
		Writer:   "the leader, fenced",
		Lifetime: Kept,
		field:    many(name, func(s *State) *Map[string, *DNSRecords] { return &s.DNS }),
	}
	pauseKind = &Kind{
		Layout:   pauseKey,
		Value:    "pauses all cloud changes while it exists",
		Writer:   "any node",
		Lifetime: Kept,
		field:    pauseField{one(func(s *State) **Pause { return &s.Pause })},
	}
	confirmKind = &Kind{
		Layout:   confirmFolder + "<pool>",
		Value:    "which droplets the scale-in guard may remove",
		Writer:   "any node",
		Lifetime: Expiring, IsWrittenAnew: true,
		field: many(name, func(s *State) *Map[string, *Confirm] { return &s.Confirms }),
	}
	verifyKind = &Kind{
		Layout:   verifyKey,
		Value:    "the last requested comparison of store, cloud and nodes",
		Writer:   "any node",
		Lifetime: Kept,
		field:    one(func(s *State) **Verify { return &s.Verify }),
	}
	reportKind = &Kind{
		Layout:   reportKey,
		Value:    "the leader's report: active conditions, usage of limits, prices, differences",
		Writer:   "the leader, fenced; `rebuild`",
		Lifetime: Kept,
		field:    one(func(s *State) **Report { return &s.Report }),
	}
	leaderKind = &Kind{
		Layout:   leaderKey,
		Value:    "the leader's name, as plain text",
		Writer:   "the leader",
		Lifetime: Leased, IsWrittenAnew: true,
		field: anyValue{func(s *State, kv KV) { s.Leader = Leader{Name: string(kv.Value), Created: kv.Created} }},
	}
	eventKind = &Kind{
		Layout:   eventFolder + "<ulid>",
		Value:    "one event",
		Writer:   "any node",
		Lifetime: Expiring,
		field:    eventField{},
	}
	requestKind = &Kind{
		Layout:   requestFolder + "<id>",
		Value:    "the outcome of a request with that id",
		Writer:   "any node",
		Lifetime: Expiring,
	}
	ordinalKind = &Kind{
		Layout:   ordinalFolder + "<prefix>",
		Value:    "the next ordinal of a deleted pool's hostname prefix",
		Writer:   "any node, guarded",
		Lifetime: Kept,
	}
	backendsKind = &Kind{
		Layout:   backendsKey,
		Value:    "empty; written with every routing change, so that concurrent changes cannot assign one route to two pools",
		Writer:   "any node, guarded",
		Lifetime: Kept,
	}
	reloadKind = &Kind{
		Layout:   reloadKey,
		Value:    "the last requested reload of all nodes",
		Writer:   "any node",
		Lifetime: Kept,
		field:    reloadField{},
	}
	RestartKind = &Kind{
		Layout:   restartKey,
		Value:    "the last rolling restart: its nodes, their progress, and any error",
		Writer:   "any node, guarded; the leader, fenced",
		Lifetime: Kept,
		field:    one(func(s *State) **RollingRestart { return &s.Restart }),
	}
	machinesKind = &Kind{
		Layout:   machinesKey,
		Value:    "the load balancers' droplets, and the progress of a replacement",
		Writer:   "the leader, fenced; `node replace`: any node, guarded",
		Lifetime: Kept,
		field:    one(func(s *State) **Machines { return &s.Machines }),
	}
	samplesKind = &Kind{
		Layout:   samplesFolder + "<node>",
		Value:    "a node's HAProxy load samples for autoscaled pools",
		Writer:   "that node",
		Lifetime: Leased, IsWrittenAnew: true, IsFrequent: true,
		field: many(name, func(s *State) *Map[string, *Samples] { return &s.Samples }),
	}
	RolloutKind = &Kind{
		Layout:   rolloutFolder + "<pool>",
		Value:    "the progress of a pool's rollout",
		Writer:   "any node, guarded; the leader, fenced",
		Lifetime: Kept,
		field:    many(name, func(s *State) *Map[string, *Rollout] { return &s.Rollouts }),
	}
	GenerationKind = &Kind{
		Layout:   generationFolder + "<pool>/<number>",
		Value:    "a recent template of a pool, its author and its outcome",
		Writer:   "any node, guarded; the leader, fenced",
		Lifetime: Kept,
		field:    many(name, func(s *State) *Map[string, *Generation] { return &s.Generations }),
	}
	StagedBackendKind = &Kind{
		Layout:   stagedFolder + "<pool>",
		Value:    "a backend change staged on one node, and the backend that the other nodes keep",
		Writer:   "any node, guarded; the leader, fenced",
		Lifetime: Kept, IsSaved: true,
		field: many(name, func(s *State) *Map[string, *StagedBackend] { return &s.StagedBackends }),
	}
	firewallsKind = &Kind{
		Layout:   firewallsKey,
		Value:    "the cloud firewall rules that doproxy added, and whether each pool's ports are open",
		Writer:   "the leader, fenced",
		Lifetime: Kept,
		field:    one(func(s *State) **FirewallStatus { return &s.Firewalls }),
	}
	lastBackupKind = &Kind{
		Layout:   lastBackupKey,
		Value:    "the URL and time of the newest automatic backup",
		Writer:   "the leader, fenced",
		Lifetime: Kept,
		field:    one(func(s *State) **LastBackup { return &s.LastBackup }),
	}
	deleteBatchKind = &Kind{
		Layout:   deleteBatchFolder + "<name>",
		Value:    "the droplets of a bulk deletion, and their temporary tag",
		Writer:   "the leader, fenced",
		Lifetime: Kept,
		field:    many(name, func(s *State) *Map[string, *DeleteBatch] { return &s.DeleteBatches }),
	}
	autoscalerKind = &Kind{
		Layout:   autoscalerFolder + "<pool>",
		Value:    "the autoscaler's recent decisions and load history for a pool",
		Writer:   "the leader, fenced",
		Lifetime: Kept,
		field:    many(name, func(s *State) *Map[string, *Autoscaler] { return &s.Autoscalers }),
	}
	auditHeadKind = &Kind{
		Layout:   auditFolder + "<node>",
		Value:    "number and hash of a node's last audit log entry, used to verify its files",
		Writer:   "that node",
		Lifetime: Kept, IsFrequent: true,
	}
	tokenKind = &Kind{
		Layout:   tokenFolder + "<name>",
		Value:    "a token's permissions and the hash of its secret",
		Writer:   "any node",
		Lifetime: Kept, IsSaved: true,
		field: many(name, func(s *State) *Map[string, *Token] { return &s.Tokens }),
	}
	authorityKind = &Kind{
		Layout:   authorityKey,
		Value:    "the API CA: its certificates, and its key, which the integrated store seals",
		Writer:   "the first node that needs it",
		Lifetime: Kept, IsWrittenAnew: true,
		field: one(func(s *State) **Authority { return &s.Authority }),
	}
	certificateKind = &Kind{
		Layout:   certificateFolder + "<serial>",
		Value:    "a client certificate's permissions",
		Writer:   "any node",
		Lifetime: Kept, IsSaved: true,
		field: many(name, func(s *State) *Map[string, *Certificate] { return &s.Certificates }),
	}
	acmeKind = &Kind{
		Layout:   acmeKey,
		Value:    "the ACME account, and the secret that encrypts the account and certificate keys, which the integrated store seals",
		Writer:   "the leader, fenced; `restore`, `rebuild`",
		Lifetime: Kept, IsWrittenAnew: true,
		field: one(func(s *State) **ACMEAccount { return &s.ACMEAccount }),
	}
	siteCertificateKind = &Kind{
		Layout:   siteCertificateFolder + "<host>",
		Value:    "a host's TLS certificate, its encrypted key, and any order in progress",
		Writer:   "the leader, fenced; `restore`; a node that has a certificate which the store has lost",
		Lifetime: Kept, IsWrittenAnew: true,
		field: many(name, func(s *State) *Map[string, *SiteCertificate] { return &s.SiteCertificates }),
	}
	incidentKind = &Kind{
		Layout:   incidentFolder + "<id>",
		Value:    "an incident that was announced and has not resolved",
		Writer:   "the leader, fenced",
		Lifetime: Kept,
		field:    many(name, func(s *State) *Map[string, *Incident] { return &s.Incidents }),
	}
	webhookKind = &Kind{
		Layout:   webhookFolder + "<name>",
		Value:    "the last event delivered to a webhook",
		Writer:   "the leader, fenced",
		Lifetime: Kept,
		field:    many(name, func(s *State) *Map[string, *WebhookProgress] { return &s.Webhooks }),
	}
)

// kinds are all of them, in the order of the table in docs/architecture.md.
var kinds = []*Kind{
	metaKind, migrationKind, SettingsKind, PoolKind, DropletKind, upstreamKind, nodeKind, memberKind,
	AssignmentKind, DNSKind, pauseKind, confirmKind, verifyKind, reportKind, leaderKind, eventKind,
	changeKind, resultKind, // before requestKind, whose layout also matches their keys
	requestKind, ordinalKind, backendsKind, reloadKind, RestartKind, samplesKind, autoscalerKind, RolloutKind, GenerationKind,
	machinesKind, secretKeyKind, recoveryKeyKind,
	StagedBackendKind, deleteBatchKind, firewallsKind, lastBackupKind, jobKind,
	tokenKind, authorityKind, cloudTokenKind, certificateKind, auditHeadKind, acmeKind, siteCertificateKind, webhookKind, incidentKind,
}

// Kinds returns all kinds of records.
func Kinds() []*Kind { return slices.Clone(kinds) }

// ParseKey returns the kind of the record that has a key, and the names in the key, one for
// each of those in the kind's Layout. The kind is nil if no kind has such a key: another
// program wrote it, or a newer doproxy.
func ParseKey(key string) (kind *Kind, names []string) {
	rest, ok := CutCluster(key)
	if !ok {
		return nil, nil
	}
	kind, name := kindOf(rest)
	if name != "" {
		names = strings.Split(name, "/")
	}
	return kind, names
}

// parse returns the kind of a key of this cluster, and what the key has in place of the
// names in the kind's Layout.
func (k Keys) parse(key string) (kind *Kind, name string) {
	rest, ok := strings.CutPrefix(key, k.prefix)
	if !ok {
		return nil, ""
	}
	return kindOf(rest)
}

// kindOf is parse for a key without its cluster's prefix.
func kindOf(rest string) (kind *Kind, name string) {
	for _, kind := range kinds {
		folder, names, hasName := strings.Cut(kind.Layout, "<")
		name, isInFolder := strings.CutPrefix(rest, folder)
		if isInFolder && hasName == (name != "") && strings.Count(name, "/") == strings.Count(names, "/") {
			return kind, name
		}
	}
	return nil, ""
}
