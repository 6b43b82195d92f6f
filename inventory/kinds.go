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

// The kinds of records. A new one is an entry here and in kinds, its type, and a row under "What survives" in docs/storage.md: see
// docs/architecture.md. Those with a capital letter are what other packages ask ParseKey for.
var (
	metaKind = &Kind{
		Layout:   metaKey,
		Value:    "the cluster's uid, the schema version, the uids that it replaced, the key of the hashes that stand for secrets",
		Writer:   "the first agent, once; `rebuild`",
		Lifetime: Kept, IsWrittenAnew: true,
		field: one(func(s *State) **Meta { return &s.Meta }),
	}
	migrationKind = &Kind{
		Layout:   migrationKey,
		Value:    "the move that brings the inventory into this store; it is there until all of it has come",
		Writer:   "`store migrate`",
		Lifetime: Kept, IsWrittenAnew: true,
		field: anyValue{func(s *State, kv KV) { s.arriving = kv.Key != "" }},
	}
	SettingsKind = &Kind{
		Layout:   settingsKey,
		Value:    "the operator's limits and entry point",
		Writer:   "any node, guarded",
		Lifetime: Kept, IsSaved: true, IsBackedUp: true,
		field: limitedField{settingsField{one(func(s *State) **Settings { return &s.Settings })}},
	}
	PoolKind = &Kind{
		Layout: poolFolder + "<pool>",
		Value: "what is wanted: template, backend, policy, desired, min, max, droplets to remove by name, a pause of this pool, " +
			"how many surplus droplets requests allow to remove; the leader's: next ordinal, creates of the last hour, failures, " +
			"why creates are held back",
		Writer:   "any node, guarded by revision",
		Lifetime: Kept, IsSaved: true, IsBackedUp: true,
		field: limitedField{many(name, func(s *State) *Pools { return &s.Pools })},
	}
	DropletKind = &Kind{
		Layout:   dropletFolder + "<pool>/<name>",
		Value:    "one droplet's whole record",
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
		Value:    "a node that the cluster knows, alive or not: addresses, droplet, since when silent or drained, the last restart requested",
		Writer:   "that node once, the leader (silent), any node (the rest)",
		Lifetime: Kept, IsSaved: true,
		field: many(name, func(s *State) *Map[string, *Member] { return &s.Members }),
	}
	AssignmentKind = &Kind{
		Layout:   assignmentFolder + "<address>",
		Value:    "the intended holder of a reserved IP, and why it moved",
		Writer:   "the leader, fenced; a failover asked for: any node",
		Lifetime: Kept,
		field:    many(netip.ParseAddr, func(s *State) *Map[netip.Addr, *Assignment] { return &s.Assignments }),
	}
	DNSKind = &Kind{
		Layout:   dnsFolder + "<name>",
		Value:    "the DNS records that are doproxy's",
		Writer:   "the leader, fenced",
		Lifetime: Kept,
		field:    many(name, func(s *State) *Map[string, *DNSRecords] { return &s.DNS }),
	}
	pauseKind = &Kind{
		Layout:   pauseKey,
		Value:    "no change is made at the cloud while it is there",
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
		Value:    "what the leader reports: conditions that stand, what of the limits is used, prices, differences",
		Writer:   "the leader, fenced",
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
		Value:    "what happened and why",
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
		Layout: backendsKey,
		Value: "nothing; it is written with every change of which requests go to which pool, " +
			"so that two made at once cannot give the same to two pools",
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
		Value:    "the last requested restart of agents, one after the other: which, how far each has come, and why it ended early",
		Writer:   "any node, guarded; the leader, fenced",
		Lifetime: Kept,
		field:    one(func(s *State) **RollingRestart { return &s.Restart }),
	}
	samplesKind = &Kind{
		Layout:   samplesFolder + "<node>",
		Value:    "what a node's HAProxy has counted for the pools that follow their load",
		Writer:   "that node",
		Lifetime: Leased, IsWrittenAnew: true, IsFrequent: true,
		field: many(name, func(s *State) *Map[string, *Samples] { return &s.Samples }),
	}
	RolloutKind = &Kind{
		Layout:   rolloutFolder + "<pool>",
		Value:    "how far a pool has come with replacing the droplets of its former template",
		Writer:   "any node, guarded; the leader, fenced",
		Lifetime: Kept,
		field:    many(name, func(s *State) *Map[string, *Rollout] { return &s.Rollouts }),
	}
	GenerationKind = &Kind{
		Layout:   generationFolder + "<pool>/<number>",
		Value:    "one of the last templates of a pool, who set it, and what became of it",
		Writer:   "any node, guarded; the leader, fenced",
		Lifetime: Kept,
		field:    many(name, func(s *State) *Map[string, *Generation] { return &s.Generations }),
	}
	StagedBackendKind = &Kind{
		Layout:   stagedFolder + "<pool>",
		Value:    "a change of a pool's backend that one node has before the others, and what these go on with",
		Writer:   "any node, guarded; the leader, fenced",
		Lifetime: Kept, IsSaved: true,
		field: many(name, func(s *State) *Map[string, *StagedBackend] { return &s.StagedBackends }),
	}
	deleteBatchKind = &Kind{
		Layout:   deleteBatchFolder + "<name>",
		Value:    "droplets that are deleted with one call, and the name in the tag that they have for that",
		Writer:   "the leader, fenced",
		Lifetime: Kept,
		field:    many(name, func(s *State) *Map[string, *DeleteBatch] { return &s.DeleteBatches }),
	}
	autoscalerKind = &Kind{
		Layout:   autoscalerFolder + "<pool>",
		Value:    "the autoscaler's last decisions for a pool, and what the next ones need of the load before",
		Writer:   "the leader, fenced",
		Lifetime: Kept,
		field:    many(name, func(s *State) *Map[string, *Autoscaler] { return &s.Autoscalers }),
	}
	auditHeadKind = &Kind{
		Layout:   auditFolder + "<node>",
		Value:    "number and hash of the last entry of a node's audit trail, against which its files are checked",
		Writer:   "that node",
		Lifetime: Kept, IsFrequent: true,
	}
	tokenKind = &Kind{
		Layout:   tokenFolder + "<name>",
		Value:    "what the bearer of a token may do, and the hash of the token's secret",
		Writer:   "any node",
		Lifetime: Kept, IsSaved: true,
		field: many(name, func(s *State) *Map[string, *Token] { return &s.Tokens }),
	}
	authorityKind = &Kind{
		Layout:   authorityKey,
		Value:    "the API's certificate authority: its certificates, and its key, which the integrated store seals",
		Writer:   "the first node that needs it",
		Lifetime: Kept, IsWrittenAnew: true,
		field: one(func(s *State) **Authority { return &s.Authority }),
	}
	certificateKind = &Kind{
		Layout:   certificateFolder + "<serial>",
		Value:    "what the bearer of a client's certificate may do",
		Writer:   "any node",
		Lifetime: Kept, IsSaved: true,
		field: many(name, func(s *State) *Map[string, *Certificate] { return &s.Certificates }),
	}
	acmeKind = &Kind{
		Layout: acmeKey,
		Value: "the account at authorities of certificates, and the secret that encrypts its key and those of certificates, " +
			"which the integrated store seals",
		Writer:   "the leader, fenced; `restore`, `rebuild`",
		Lifetime: Kept, IsWrittenAnew: true,
		field: one(func(s *State) **ACMEAccount { return &s.ACMEAccount }),
	}
	siteCertificateKind = &Kind{
		Layout:   siteCertificateFolder + "<host>",
		Value:    "the certificate that clients of a name see, its key, encrypted, and the order under way for the next",
		Writer:   "the leader, fenced; `restore`; a node that has a certificate which the store has lost",
		Lifetime: Kept, IsWrittenAnew: true,
		field: many(name, func(s *State) *Map[string, *SiteCertificate] { return &s.SiteCertificates }),
	}
	webhookKind = &Kind{
		Layout:   webhookFolder + "<name>",
		Value:    "up to which event a webhook has got them",
		Writer:   "the leader, fenced",
		Lifetime: Kept,
		field:    many(name, func(s *State) *Map[string, *WebhookProgress] { return &s.Webhooks }),
	}
)

// kinds are all of them, in the order of the table in docs/architecture.md.
var kinds = []*Kind{
	metaKind, migrationKind, SettingsKind, PoolKind, DropletKind, nodeKind, memberKind,
	AssignmentKind, DNSKind, pauseKind, confirmKind, verifyKind, reportKind, leaderKind, eventKind,
	requestKind, ordinalKind, backendsKind, reloadKind, RestartKind, samplesKind, autoscalerKind, RolloutKind, GenerationKind,
	StagedBackendKind, deleteBatchKind,
	tokenKind, authorityKind, certificateKind, auditHeadKind, acmeKind, siteCertificateKind, webhookKind,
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
