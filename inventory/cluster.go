package inventory

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// Settings are the operator's, for the whole cluster.
type Settings struct {
	Limits  Limits  `json:"limits,omitzero"`
	Ingress Ingress `json:"ingress,omitzero"`
	// Notifications are nil if events are sent nowhere.
	Notifications *Notifications `json:"notifications,omitempty"`
	// Defaults are nil if none are set.
	Defaults *Defaults `json:"defaults,omitempty"`
	// LoadBalancers is nil if the cluster has never managed its own nodes.
	LoadBalancers *LoadBalancers `json:"load_balancers,omitempty"`
	// Firewalls is nil if it was never set.
	Firewalls *FirewallSettings `json:"firewalls,omitempty"`
	// Backups is nil if automatic backups were never enabled.
	Backups *Backups `json:"backups,omitempty"`

	Mod Revision `json:"-"`

	unknown unknown
}

// Defaults are values for pools that do not set their own.
type Defaults struct {
	// SSHKeys are for new droplets whose template has none. They are not part of the template, so a change replaces no droplet.
	SSHKeys []string `json:"ssh_keys,omitempty" none:"none" check:"ssh_key"`
	// Project is for load balancers, reserved IPs, and pools whose template has none.
	Project string `json:"project,omitempty" none:"none" check:"project"`
}

// DefaultSSHKeys returns the SSH keys for droplets whose template has none.
func (s *Settings) DefaultSSHKeys() []string {
	if s.Defaults == nil {
		return nil
	}
	return s.Defaults.SSHKeys
}

// Limits bound what the leader may do. Zero is no limit. That of a pool's own
// droplets is its Max.
//
// Droplets and CreatesHourly are nil while nobody has set them, which bounds nothing either. An
// agent that starts sets them then, see WithDefaults.
type Limits struct {
	// Droplets of all pools together, whatever their phase.
	Droplets *int `json:"droplets,omitempty" none:"not set" initial:"50" zero:"no limit" min:"0" max:"1000000"`
	// CostHourly of all droplets together.
	CostHourly MicroDollars `json:"cost_hourly,omitempty" none:"no limit" min:"0" max:"1000000"`
	// CreatesHourly is how many droplets may be created in any hour. In a new cluster each droplet can be replaced twice.
	CreatesHourly *int `json:"creates_hourly,omitempty" none:"not set" initial:"100" zero:"no limit" min:"0" max:"1000000"`
	// LeavePercent is the share of a pool's droplets that may be on their way
	// out at once, 1 to 100. At least one always may.
	LeavePercent int `json:"leave_percent,omitempty" none:"no limit" min:"1" max:"100"`
}

// Ingress is where clients come in: addresses that the leader keeps on nodes
// that are fit to serve. Zero durations mean the defaults named.
type Ingress struct {
	// ReservedIPs of the account, IPv4 and IPv6.
	ReservedIPs []netip.Addr `json:"reserved_ips,omitempty" none:"none" check:"reserved_ip"`
	// PinnedIPs are the ReservedIPs that stay when a later change omits them.
	PinnedIPs []netip.Addr `json:"pinned_ips,omitempty" none:"none" check:"reserved_ip"`
	DNS       []DNSName    `json:"dns,omitempty" none:"none"`

	// TrustedProxies are networks of proxies in front of the load balancers, which are believed what they say of a client.
	TrustedProxies []Network `json:"trusted_proxies,omitempty" none:"none" check:"network"`
	// StripProxyHeaders is nil unless the owner has chosen. See StripsProxyHeaders.
	StripProxyHeaders *bool `json:"strip_proxy_headers,omitempty" none:"true"`

	// ProxyProtocol are networks whose connections begin with a header of the PROXY protocol, which names the client.
	ProxyProtocol []Network `json:"proxy_protocol,omitempty" none:"none" check:"network"`

	// MaxHeaderKiB is how long the headers of one request or answer may be, all together.
	MaxHeaderKiB int `json:"max_header_kib,omitempty" default:"15" min:"15" max:"256"`

	// MaxConnectionsPerClient limits the connections that each client has to a node. Proxies are exempt.
	MaxConnectionsPerClient int `json:"max_connections_per_client,omitempty" none:"no limit" zero:"no limit" min:"1" max:"1000000"`

	// HTTPS is nil if doproxy gets no certificates.
	HTTPS *HTTPS `json:"https,omitempty" none:"no certificates"`

	// FailAfter is how long a node must have been unfit before it loses
	// addresses and records. Default 300ms.
	FailAfter Duration `json:"fail_after,omitempty" default:"300ms" zero:"300ms" min:"1ms" max:"24h"`
	// SettleAfter is how long a node that was unfit must have been fit before it
	// gets addresses or records again. Default 30s.
	SettleAfter Duration `json:"settle_after,omitempty" default:"30s" zero:"30s" min:"1ms" max:"24h"`
	// StaleAfter is how long a node may lag behind the inventory and be fit.
	// Default 15s.
	StaleAfter Duration `json:"stale_after,omitempty" default:"15s" zero:"15s" min:"1ms" max:"24h"`
	// HoldDown is the least time between two moves of one address that nobody
	// asked for, doubled with each further one. The first is never held. Default 5s.
	HoldDown Duration `json:"hold_down,omitempty" default:"5s" zero:"5s" min:"1ms" max:"24h"`
	// ClientCA has the PEM certificates of the CAs for AccessRule.ClientCertificates.
	ClientCA string `json:"client_ca,omitempty" none:"none" check:"client_ca" file:"client_ca_file"`
}

// StripsProxyHeaders reports whether the headers with which proxies describe a client are removed, unless a trusted proxy sends them.
func (i *Ingress) StripsProxyHeaders() bool {
	return i.StripProxyHeaders == nil || *i.StripProxyHeaders || len(i.TrustedProxies) > 0
}

// StripsByDefault reports whether only the default removes those headers, so that the owner may not expect it.
func (i *Ingress) StripsByDefault() bool {
	return i.StripProxyHeaders == nil && len(i.TrustedProxies) == 0
}

// WithPinnedIPs returns the ingress with these addresses pinned as well, and with every pinned address among its reserved IPs.
func (i Ingress) WithPinnedIPs(pinned ...netip.Addr) Ingress {
	i.PinnedIPs = withAddresses(pinned, i.PinnedIPs)
	i.ReservedIPs = withAddresses(i.ReservedIPs, i.PinnedIPs)
	return i
}

// withAddresses returns a list followed by the addresses that it lacks. It does not change the list.
func withAddresses(list, more []netip.Addr) []netip.Addr {
	list = slices.Clip(list)
	for _, a := range more {
		if !slices.Contains(list, a) {
			list = append(list, a)
		}
	}
	return list
}

// LongestTTL is how long clients may remember an address that has no DNS record any more; zero: no record is doproxy's.
func (i *Ingress) LongestTTL() (longest time.Duration) {
	for _, n := range i.DNS {
		longest = max(longest, time.Duration(cmp.Or(n.TTL, DefaultTTL))*time.Second)
	}
	return longest
}

// DNSName is a name whose A and AAAA records are the fit nodes' public addresses.
type DNSName struct {
	Domain string `json:"domain" check:"domain" fold:"host"`
	Name   string `json:"name" check:"name_in_domain" fold:"host"`
	TTL    int    `json:"ttl,omitempty" default:"60" min:"30" max:"2147483647"`
}

// FQDN is the whole name, without a final dot.
func (n DNSName) FQDN() string {
	if n.Name == "@" || n.Name == "" {
		return n.Domain
	}
	return n.Name + "." + n.Domain
}

// String is the whole name, with its TTL if it has one of its own.
func (n DNSName) String() string {
	if n.TTL == 0 {
		return n.FQDN()
	}
	return fmt.Sprintf("%s (ttl %d)", n.FQDN(), n.TTL)
}

// Assignment is the intended holder of a reserved IP.
type Assignment struct {
	Address netip.Addr `json:"address"`
	// Node that is to hold it, by its droplet; empty while none can.
	Node    string `json:"node,omitempty"`
	Droplet int64  `json:"droplet,omitempty"`
	// Since when, why it came there, and from which node.
	Since  time.Time `json:"since"`
	Reason string    `json:"reason"`
	From   string    `json:"from,omitempty"`
	// Verified is when the cloud first confirmed this holder; zero is not yet.
	Verified time.Time `json:"verified,omitzero"`
	// Moves are the last failovers, oldest first. Moves by request, or to a node that serves better, are not among them.
	Moves []time.Time `json:"moves,omitempty"`
	// Error of the last attempt, in the cloud's words; empty once verified.
	Error string `json:"error,omitempty"`

	// Want is the request of an operator that the leader has not carried out:
	// the node that is to hold the address, or AnyNode for another than now.
	Want string `json:"want,omitempty"`
	// Forced names the node that an operator has chosen although it is not eligible. It gets and keeps the address while it serves any
	// client. The leader clears this once the node is eligible, or the address moves on.
	Forced string `json:"forced,omitempty"`

	Mod Revision `json:"-"`

	unknown unknown
}

// AnyNode in Assignment.Want asks for any node but the present holder.
const AnyNode = "*"

// DNSRecords are the records that the leader keeps of one name. Records under
// that name that are not here are others', and not touched.
type DNSRecords struct {
	FQDN    string      `json:"fqdn"`
	Domain  string      `json:"domain"`
	Records []DNSRecord `json:"records,omitempty"`
	Error   string      `json:"error,omitempty"` // of the last attempt
	// Abandoned are the records of a name that has left the settings. They are only reported.
	Abandoned []DNSRecord `json:"abandoned,omitempty"`

	Mod Revision `json:"-"`

	unknown unknown
}

// DNSRecord is one A or AAAA record, by the form of its address.
type DNSRecord struct {
	Address netip.Addr `json:"address"`
	Node    string     `json:"node"`
	// ID is the cloud's; zero while it is not known whether the record exists.
	ID int64 `json:"id,omitempty"`
	// Asked is when the create in flight was sent or is about to be.
	Asked time.Time `json:"asked,omitzero"`
	Since time.Time `json:"since"`
	// Leaving says that the record is to go; Reason says why.
	Leaving bool   `json:"leaving,omitempty"`
	Reason  string `json:"reason,omitempty"`
}

// Member is a node that the cluster knows, alive or not.
type Member struct {
	Name   string    `json:"name"`
	Joined time.Time `json:"joined"`
	// Silent is since when the leader misses its report; zero while it has it.
	Silent time.Time `json:"silent,omitzero"`
	// Drained is since when an operator wants it without clients; zero is not.
	Drained time.Time `json:"drained,omitzero"`
	Reason  string    `json:"reason,omitempty"` // of the drain
	// DrainedForRestart says that the drain began while a restart of the agent was reserved and is a part of it: whoever restarts
	// the agent puts the node back.
	DrainedForRestart bool `json:"drained_for_restart,omitempty"`
	// Leaving is since when the node is not to come back: the leader forgets it once it is silent. Zero: it stays.
	Leaving time.Time `json:"leaving,omitzero"`
	// Restart is the Started of the agent that was last asked to end and be started again: any later one stays.
	Restart time.Time `json:"restart,omitzero"`
	// Restarting is the Started of the agent whose restart was last asked for or reserved. Until another one reports and the node is
	// not drained any more, no other agent is restarted. Restarter asked for it, at RestartSince.
	Restarting   time.Time `json:"restarting,omitzero"`
	RestartSince time.Time `json:"restart_since,omitzero"`
	Restarter    string    `json:"restarter,omitempty"`
	// The node's own addresses, as it last reported them.
	PrivateIPv4 netip.Addr `json:"private_ipv4,omitzero"`
	PublicIPv4  netip.Addr `json:"public_ipv4,omitzero"`
	PublicIPv6  netip.Addr `json:"public_ipv6,omitzero"`
	// Droplet is the node's own id at the cloud; zero is not known.
	Droplet int64 `json:"droplet,omitempty"`
	// Region is where the node is; empty is not known.
	Region string `json:"region,omitempty"`
	// PeerAddress is the host:port for queries from other nodes, or empty. PeerKey is the Ed25519 public key, in base64, with which the
	// node authenticates to them.
	PeerAddress string `json:"peer_address,omitempty"`
	PeerKey     string `json:"peer_key,omitempty"`
	// NeverLead and NoCloud are the node's settings never_lead and no_cloud.
	NeverLead bool `json:"never_lead,omitempty"`
	NoCloud   bool `json:"no_cloud,omitempty"`
	// Store is the node's setting store, "raft" or "etcd". Older versions omit it.
	Store string `json:"store,omitempty"`
	// LaunchedAs is the node's setting etcd.launched_as.
	LaunchedAs string `json:"launched_as,omitempty"`
	// Size is that of the node's droplet. Only a node with LaunchedAs records it, because its cluster may have no Machines.
	Size string `json:"size,omitempty"`

	Silence *Silence `json:"silence,omitempty"`

	Mod Revision `json:"-"`

	unknown unknown
}

// Pause stops every change at the cloud while its record is there, or those for
// one pool while it is in the pool's record.
type Pause struct {
	Since  time.Time `json:"since"`
	Node   string    `json:"node"` // that took the request
	Reason string    `json:"reason,omitempty"`

	Mod Revision `json:"-"`

	unknown unknown
}

// Confirm allows the removal of what the scale-in guard holds of a pool. Its record expires.
type Confirm struct {
	Pool  string    `json:"pool"`
	Names []string  `json:"names"` // of droplets, sorted
	Since time.Time `json:"since"`

	Mod Revision `json:"-"`

	unknown unknown
}

// Verify asks the leader and every node to look now and tell what differs.
type Verify struct {
	ID     string    `json:"id"` // ULID
	Time   time.Time `json:"time"`
	Repair bool      `json:"repair,omitempty"` // and to fix it now rather than when due

	Mod Revision `json:"-"`

	unknown unknown
}

// Report is what the leader has to tell.
type Report struct {
	Node string `json:"node"`
	// Conditions that stand now, by Key.
	Conditions []Condition `json:"conditions,omitempty"`
	// Waits has at most one for each rollout and each shift.
	Waits []Wait `json:"waits,omitempty"`
	Usage Usage  `json:"usage"`
	Sizes
	CloudError string `json:"cloud_error,omitempty"`
	// Unrecorded are for the next leader, whose first lists may lack them. They are sorted by name.
	Unrecorded []UnrecordedDroplet `json:"unrecorded,omitempty"`

	// Verified is the id of the last Verify that is done, Differences what it found.
	Verified    string       `json:"verified,omitempty"`
	Differences []Difference `json:"differences,omitempty"`

	Mod Revision `json:"-"`

	unknown unknown
}

// MaxUnrecorded limits Report.Unrecorded.
const MaxUnrecorded = 1000

// UnrecordedDroplet is a droplet that may exist and has no record.
type UnrecordedDroplet struct {
	Name string `json:"name"`
	Pool string `json:"pool"`
	ID   int64  `json:"id,omitempty"` // zero if its create got no answer
	Size string `json:"size,omitempty"`
}

// Sizes are what the cloud said of its sizes of droplets, by their slugs.
type Sizes struct {
	Prices map[string]MicroDollars `json:"prices,omitempty"` // an hour
	VCPUs  map[string]int          `json:"vcpus,omitempty"`
	// Regions are the slugs of those in which it offers any of the sizes, sorted. None means that they are not known.
	Regions []string `json:"regions,omitempty"`
	// ListedAt is when it said so.
	ListedAt time.Time `json:"sizes_listed_at,omitzero"`
	// SSHKeys are the ids of the account's SSH keys by their fingerprints, as far as they are known.
	SSHKeys map[string]string `json:"ssh_keys,omitempty"`
}

// CapacityOf returns how much a droplet of a variant takes, whose Size is set; zero is not known.
func (s *Sizes) CapacityOf(v *Variant) int { return cmp.Or(v.Capacity, s.VCPUs[v.Size]) }

// Condition is something that holds work up, or that a person should know.
type Condition struct {
	Key     string    `json:"key"` // the same for as long as it stands
	Type    EventType `json:"type"`
	Pool    string    `json:"pool,omitempty"`
	Droplet string    `json:"droplet,omitempty"`
	Node    string    `json:"node,omitempty"`
	Message string    `json:"message"`
	// Detail is Message without the pool's name, for a place that already names the pool. It is empty if Message fits there too.
	Detail string `json:"detail,omitempty"`
	// Fix is what a person can do about it: a command or a setting; empty when it
	// passes by itself.
	Fix string `json:"fix,omitempty"`
	// FixKey identifies the remedy in Fix, whatever its words. A symptom that takes the fix of its cause takes the key too. Only the
	// conditions of incidents are sure to have one, and those of older versions lack it.
	FixKey string `json:"fix_key,omitempty"`
	// Parameters are the facts in the message, for programs, by names that the
	// documentation of Type gives.
	Parameters map[string]string `json:"parameters,omitempty"`
	Since      time.Time         `json:"since"`
	// Names of droplets that `doproxy confirm` would allow to remove, sorted; none when no
	// confirmation helps.
	Names []string `json:"names,omitempty"`

	// Recorded says that an event with a record is about it, so that none is to be made when it begins.
	Recorded bool `json:"-"`
	// IsCapped says that its pool's max_severity makes it a warning. It is set when the condition is read, by condition.Cap.
	IsCapped bool `json:"-"`
}

// WithDetail returns the condition with a message that names its pool, and then gives a detail.
func (c Condition) WithDetail(detail string) Condition {
	c.Message = "pool " + c.Pool + ": " + detail
	c.Detail = detail
	return c
}

// Usage is what of the limits is used.
type Usage struct {
	Droplets   int          `json:"droplets"`
	CostHourly MicroDollars `json:"cost_hourly"`
	// Unpriced is the size of droplets that CostHourly lacks, as their price is not known.
	Unpriced string `json:"unpriced,omitempty"`
	Creates  int    `json:"creates"` // in the last hour
	// The account's budget of API calls as the cloud last reported it; Limit zero is
	// not known.
	APILimit     int       `json:"api_limit,omitempty"` // an hour
	APIRemaining int       `json:"api_remaining,omitempty"`
	APIReset     time.Time `json:"api_reset,omitzero"`
	APIMinute    int       `json:"api_minute,omitempty"` // own calls in the last minute
}

// Difference is one thing that two of store, cloud and HAProxy tell otherwise.
type Difference struct {
	Kind    EventType `json:"kind"`    // such as droplet.missing
	Subject string    `json:"subject"` // a droplet, an address, a server
	Node    string    `json:"node,omitempty"`
	Message string    `json:"message"`
}

// Count is how many happened in the minute that begins at Time.
type Count struct {
	Time time.Time `json:"time"`
	N    int       `json:"n"`
}
