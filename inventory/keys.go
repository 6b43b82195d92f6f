package inventory

import (
	"cmp"
	"net/netip"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// The keys of records below the cluster's prefix; those of kinds with many records are
// folders. They are on disk: a key that changes loses its record.
const (
	metaKey               = "meta"
	migrationKey          = "migration"
	settingsKey           = "settings"
	poolFolder            = "pools/"
	dropletFolder         = "droplets/"
	nodeFolder            = "nodes/"
	memberFolder          = "members/"
	assignmentFolder      = "ingress/ip/"
	dnsFolder             = "ingress/dns/"
	pauseKey              = "pause"
	confirmFolder         = "confirms/"
	verifyKey             = "verify"
	reportKey             = "report"
	leaderKey             = "election/leader"
	eventFolder           = "events/"
	requestFolder         = "requests/"
	ordinalFolder         = "ordinals/"
	backendsKey           = "backends"
	reloadKey             = "reload"
	firewallsKey          = "firewalls"
	lastBackupKey         = "last-backup"
	restartKey            = "rolling-restart"
	machinesKey           = "load-balancers"
	samplesFolder         = "samples/"
	autoscalerFolder      = "autoscalers/"
	rolloutFolder         = "rollouts/"
	generationFolder      = "generations/"
	deleteBatchFolder     = "delete-batches/"
	stagedFolder          = "staged-backends/"
	tokenFolder           = "tokens/"
	authorityKey          = "authority"
	certificateFolder     = "certificates/"
	auditFolder           = "audit/"
	acmeKey               = "acme"
	siteCertificateFolder = "site-certificates/"
	webhookFolder         = "webhooks/"
)

// Keys builds the keys of one cluster, below /doproxy/<cluster>/. What the records hold
// is said by Kinds.
type Keys struct{ prefix string }

// root is what the keys of all clusters begin with.
const root = "/doproxy/"

// KeysOf returns the keys of the cluster with this name, which ValidName accepts.
func KeysOf(cluster string) Keys { return Keys{prefix: root + cluster + "/"} }

// CutCluster returns a key without the prefix of its cluster, such as "pools/web". If it has
// none, it returns the key and false.
func CutCluster(key string) (rest string, ok bool) {
	if below, isOurs := strings.CutPrefix(key, root); isOurs {
		if _, rest, ok = strings.Cut(below, "/"); ok {
			return rest, true
		}
	}
	return key, false
}

// Prefix returns what every key of the cluster begins with; it ends with a slash.
func (k Keys) Prefix() string { return k.prefix }

// Meta returns the key of the cluster's own record.
func (k Keys) Meta() string { return k.prefix + metaKey }

// Migration returns the key that is there while the inventory is moved into a store.
func (k Keys) Migration() string { return k.prefix + migrationKey }

// Settings returns the key of the operator's settings.
func (k Keys) Settings() string { return k.prefix + settingsKey }

// Pool returns the key of a pool.
func (k Keys) Pool(name string) string { return k.prefix + poolFolder + name }

// Droplet returns the key of a droplet.
func (k Keys) Droplet(pool, name string) string { return k.prefix + dropletFolder + pool + "/" + name }

// Node returns the key of a node's report.
func (k Keys) Node(name string) string { return k.prefix + nodeFolder + name }

// Member returns the key of a node that the cluster knows.
func (k Keys) Member(node string) string { return k.prefix + memberFolder + node }

// Assignment returns the key of the holder of a reserved IP.
func (k Keys) Assignment(a netip.Addr) string { return k.prefix + assignmentFolder + a.String() }

// DNS returns the key of what is known of a name's records.
func (k Keys) DNS(fqdn string) string { return k.prefix + dnsFolder + fqdn }

// Pause returns the key of the pause of the whole cluster.
func (k Keys) Pause() string { return k.prefix + pauseKey }

// Confirm returns the key of what an operator lets leave a pool.
func (k Keys) Confirm(pool string) string { return k.prefix + confirmFolder + pool }

// Verify returns the key of the last comparison asked for.
func (k Keys) Verify() string { return k.prefix + verifyKey }

// Report returns the key of the leader's report.
func (k Keys) Report() string { return k.prefix + reportKey }

// Leader returns the key that the leader holds.
func (k Keys) Leader() string { return k.prefix + leaderKey }

// Event returns the key of an event.
func (k Keys) Event(id string) string { return k.prefix + eventFolder + id }

// Request returns the key of the outcome of a request.
func (k Keys) Request(id string) string { return k.prefix + requestFolder + id }

// Ordinal returns the key of the next ordinal of a hostname prefix whose pool was
// deleted, so that a new pool with this prefix goes on from there.
func (k Keys) Ordinal(prefix string) string { return k.prefix + ordinalFolder + prefix }

// Backends returns the key that is written with every change of which requests go to
// which pool, so that such changes come one after the other.
func (k Keys) Backends() string { return k.prefix + backendsKey }

// Reload returns the key of the last reload asked of all nodes.
func (k Keys) Reload() string { return k.prefix + reloadKey }

// Samples returns the key of what a node has counted for pools that follow their load.
func (k Keys) Samples(node string) string { return k.prefix + samplesFolder + node }

// Rollout returns the key of how far a pool has come with its last template.
func (k Keys) Rollout(pool string) string { return k.prefix + rolloutFolder + pool }

// StagedBackend returns the key of a change of a pool's backend that not all nodes have yet.
func (k Keys) StagedBackend(pool string) string { return k.prefix + stagedFolder + pool }

// Generation returns the key of one of a pool's last templates.
func (k Keys) Generation(pool string, number int64) string {
	return k.prefix + generationFolder + GenerationName(pool, number)
}

// Autoscaler returns the key of what the autoscaler knows of a pool.
func (k Keys) Autoscaler(pool string) string { return k.prefix + autoscalerFolder + pool }

// AuditHead returns the key of the last entry of a node's audit trail.
func (k Keys) AuditHead(node string) string { return k.prefix + auditFolder + node }

// Token returns the key of a token of the API.
func (k Keys) Token(name string) string { return k.prefix + tokenFolder + name }

var (
	namePattern     = lazyregexp.New(`^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?$`)
	hostnamePattern = lazyregexp.New(`^[a-zA-Z0-9]([a-zA-Z0-9-]*[a-zA-Z0-9])?(\.[a-zA-Z0-9]([a-zA-Z0-9-]*[a-zA-Z0-9])?)*$`)
)

// ValueError says what is wrong with a value.
type ValueError struct {
	Value string
	// Fix continues a sentence that begins with the value, and says what to write.
	Fix string
}

// Error implements error.
func (e *ValueError) Error() string { return strconv.Quote(e.Value) + " " + e.Fix }

// ValidName accepts names of clusters, pools and nodes: 1 to 40 lower-case
// letters, digits and inner hyphens. Such a name is safe in a key, in a tag and
// in a line of haproxy.cfg.
func ValidName(name string) error {
	if !namePattern.MatchString(name) {
		return &ValueError{name, "is not a name: use 1 to 40 of a-z, 0-9 and inner hyphens"}
	}
	return nil
}

// ValidHostname accepts a droplet's name as DigitalOcean does: letters, digits,
// hyphens and dots (API v2, POST /v2/droplets, "name"), as a hostname up to 200
// characters, which leaves room for an ordinal.
func ValidHostname(name string) error {
	if len(name) > 200 || !hostnamePattern.MatchString(name) {
		return &ValueError{name, "is not a hostname: use up to 200 letters, digits, inner hyphens and dots"}
	}
	return nil
}

// DropletName is the name with this ordinal in a pool.
func DropletName(prefix string, ordinal int64) string {
	return prefix + "-" + strconv.FormatInt(ordinal, 10)
}

// Ordinal is the number at the end of a name that DropletName made from prefix.
func Ordinal(prefix, name string) (int64, bool) {
	digits, ok := strings.CutPrefix(name, prefix+"-")
	if !ok {
		return 0, false
	}
	n, err := strconv.ParseInt(digits, 10, 64)
	return n, err == nil && n >= 0 && DropletName(prefix, n) == name
}

func compareDroplets(a, b *Droplet) int {
	return cmp.Or(
		cmp.Compare(a.Pool, b.Pool),
		a.Created.Compare(b.Created),
		cmp.Compare(len(a.Name), len(b.Name)), // ordinals grow: web-9 before web-10
		cmp.Compare(a.Name, b.Name),
	)
}
