package inventory

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"
)

// State is the inventory as one node knows it. It never changes: whoever holds
// one must not write to it, nor to anything that it points at.
type State struct {
	Revision Revision
	// Inventory is the revision of the last change to the settings, a pool, a droplet or a
	// staged backend, or of the listing if there was none since.
	Inventory Revision
	// Reload is the id (a ULID) of the last reload asked of all nodes, if any.
	Reload string
	// ReloadedFirst is the node that had reloaded before the others were asked to.
	ReloadedFirst string

	Meta     *Meta // nil when there is none
	Pools    Pools
	Droplets Droplets
	Nodes    Map[string, *Node] // the live ones
	Leader   Leader
	// Settings are never nil.
	Settings *Settings
	Members  Map[string, *Member] // the nodes known, alive or not
	Pause    *Pause               // nil when there is none
	Confirms Map[string, *Confirm]
	Verify   *Verify // the last one asked for, or nil
	Report   *Report // the leader's last, or nil; it may be of the one before

	// Floor is, by hostname prefix, the highest next ordinal that this node ever
	// saw: names below it may have been used, whatever the store says now.
	Floor map[string]int64

	// Restart is the last rolling restart of agents, or nil.
	Restart *RollingRestart
	// CloudToken has the rotations of the DigitalOcean token, or is nil.
	CloudToken *CloudToken
	// SecretKeys and RecoveryKeys encrypt the pools' secrets. Both are indexed by ID.
	SecretKeys   Map[string, *SecretKey]
	RecoveryKeys Map[string, *RecoveryKey]
	// Machines are the load balancers that the leader manages, or nil.
	Machines *Machines

	Assignments Map[netip.Addr, *Assignment]
	DNS         Map[string, *DNSRecords] // by FQDN

	// Samples are by node. Who subscribes to a mirror is not woken when they alone have changed.
	Samples     Map[string, *Samples]
	Autoscalers Map[string, *Autoscaler] // by pool
	Rollouts    Map[string, *Rollout]    // by pool
	Generations Map[string, *Generation] // by pool and number: "web/3"

	// StagedBackends are changes that not all nodes have yet, by pool. See PoolsOf.
	StagedBackends Map[string, *StagedBackend]

	// Upstreams are the existing servers of pools with members, by Upstream.Key.
	Upstreams Map[string, *Upstream]

	// Jobs are the runs of scheduled jobs, by pool and name: "web/cleanup".
	Jobs Map[string, *JobHistory]

	// Operations are those of changes that have no result yet, by ID.
	Operations Map[string, *Operation]

	// Firewalls is nil until firewalls are managed or a pool has a TCP port.
	Firewalls *FirewallStatus
	// LastBackup is nil until the first automatic backup.
	LastBackup *LastBackup

	DeleteBatches Map[string, *DeleteBatch]

	// Tokens with which the API may be called, by name. The secret of none is in them.
	Tokens Map[string, *Token]
	// Authority issues the certificates of the API; nil before the first is needed. Certificates are
	// those of clients, by serial number.
	Authority    *Authority
	Certificates Map[string, *Certificate]

	// ACMEAccount is nil before the first certificate for clients of the load balancers is ordered. SiteCertificates are by name.
	ACMEAccount      *ACMEAccount
	SiteCertificates Map[string, *SiteCertificate]

	Webhooks  Map[string, *WebhookProgress] // by name
	Incidents Map[string, *Incident]        // by ID

	Events []Event // the last 200, and the last 50 of the audit trail, oldest first
	// EventCount grows with each event that is recorded, also with those that are
	// not among the last. What differs between two states of a mirror is how many
	// came in between.
	EventCount int64

	// Unreadable says by key what is wrong with records that were set aside, without the key. The
	// last good version of such a record, if there is one, is still above.
	Unreadable map[string]string

	// Restored counts how often this mirror saw that the store was restored from an older copy:
	// revisions from before mean nothing after.
	Restored int

	// Listed: all this was read from the store, if not just now. Otherwise it is
	// empty, or comes from disk.
	Listed bool
	// ListedAt is the revision of the last listing. The mirror has seen later records being written. Earlier ones may be of a restored
	// copy, which a mirror that has just started cannot know.
	ListedAt Revision
	// Err says why the mirror is out of touch with the store; nil when it is in
	// step. Since is when that began, or when it got in step.
	Err   error
	Since time.Time

	arriving bool    // a move into the store is under way
	written  written // never changed

	order *order     // of Droplets; nil in a State that Mirror did not make
	index *nodeIndex // of Nodes; likewise

	servers *serverIndex // nil without upstreams
	hidden  []*Droplet   // what WithoutKept removed from Droplets
}

// Leader is who holds the leader key. The zero Leader is nobody.
type Leader struct {
	Name    string
	Created Revision // of the key: the fence of its term
}

// order is Droplets in the order of `print`.
type order struct {
	sorted  []*Droplet
	etag    *etag // shared with later orders of the same names and ids
	regions servedRegions
	kept    keptIndex
}

type etag struct {
	once  sync.Once
	value string
}

func newOrder(droplets Droplets) *order {
	sorted := slices.Collect(droplets.Values())
	SortDroplets(sorted)
	return &order{sorted: sorted, etag: new(etag)}
}

func (s *State) ordered() *order {
	if s.order != nil {
		return s.order
	}
	return newOrder(s.Droplets)
}

// LoadBalancer returns the name of the node that is this droplet, alive or not, known
// by its id or one of its addresses; empty if none is. Invalid addresses match none.
func (s *State) LoadBalancer(id int64, addresses ...netip.Addr) string {
	is := func(droplet int64, own ...netip.Addr) bool {
		return id != 0 && droplet == id || slices.ContainsFunc(own, func(a netip.Addr) bool {
			return a.IsValid() && slices.Contains(addresses, a)
		})
	}
	for n := range s.Nodes.Values() {
		if is(n.Droplet, n.PrivateIPv4, n.PublicIPv4, n.PublicIPv6) {
			return n.Name
		}
	}
	for m := range s.Members.Values() {
		if is(m.Droplet, m.PrivateIPv4, m.PublicIPv4, m.PublicIPv6) {
			return m.Name
		}
	}
	return ""
}

// With returns the state with other pools and droplets.
func (s *State) With(pools Pools, droplets Droplets) *State {
	next := *s
	next.Pools, next.Droplets, next.order = pools, droplets, nil
	return &next
}

// OfPools returns the state with nothing but these pools, their droplets, and the events and unreadable records that are
// about them. What is of no pool stays, events excepted, since their texts may name any pool.
func (s *State) OfPools(names []string) *State {
	next := *s
	next.Pools, next.Droplets, next.Events, next.Unreadable = Pools{}, Droplets{}, nil, map[string]string{}
	for _, name := range names {
		if p := s.Pools.Get(name); p != nil {
			next.Pools.Set(name, p)
		}
		for _, d := range s.PoolDroplets(name) {
			next.Droplets.Set(d.Name, d)
		}
	}
	next.order, next.servers = newOrder(next.Droplets), nil
	for key, u := range s.Upstreams.All() {
		if !slices.Contains(names, u.Pool) {
			next.Upstreams.Delete(key)
		}
	}
	next.servers = next.servers.updated(&next)
	for _, e := range s.Events {
		if slices.Contains(names, e.Pool) {
			next.Events = append(next.Events, e)
		}
	}
	for key, why := range s.Unreadable {
		if kind, of := ParseKey(key); (kind == PoolKind || kind == DropletKind) && slices.Contains(names, of[0]) {
			next.Unreadable[key] = why
		}
	}
	return &next
}

// SortedDroplets are all droplets in the order of `print`. The slice is shared.
func (s *State) SortedDroplets() []*Droplet { return slices.Clip(s.ordered().sorted) }

// ChangedDroplets returns two results of SortedDroplets without what both begin with and what both end with: all that differs is
// left, and the cost of what follows goes by the change.
func ChangedDroplets(before, after []*Droplet) (old, now []*Droplet) {
	for len(before) > 0 && len(after) > 0 && before[0] == after[0] {
		before, after = before[1:], after[1:]
	}
	for len(before) > 0 && len(after) > 0 && before[len(before)-1] == after[len(after)-1] {
		before, after = before[:len(before)-1], after[:len(after)-1]
	}
	return before, after
}

// PoolDroplets are the droplets of one pool in the order of `print`. The slice
// is shared.
func (s *State) PoolDroplets(pool string) []*Droplet {
	all := s.ordered().sorted
	from, _ := slices.BinarySearchFunc(all, pool, func(d *Droplet, pool string) int { return strings.Compare(d.Pool, pool) })
	n, _ := slices.BinarySearchFunc(all[from:], pool, func(d *Droplet, pool string) int { return cmp.Or(strings.Compare(d.Pool, pool), -1) })
	return slices.Clip(all[from : from+n])
}

// SortedPools are the pools by name.
func (s *State) SortedPools() []*Pool {
	return slices.SortedFunc(s.Pools.Values(), func(a, b *Pool) int { return strings.Compare(a.Name, b.Name) })
}

// ETag changes exactly when an index in SortedDroplets could mean another
// droplet than before: with their names, ids and order, not with their phases.
func (s *State) ETag() string {
	o := s.ordered()
	o.etag.once.Do(func() {
		hash := sha256.New()
		for _, d := range o.sorted {
			fmt.Fprintf(hash, "%s/%s %d\n", d.Pool, d.Name, d.ID)
		}
		o.etag.value = hex.EncodeToString(hash.Sum(nil)[:8])
	})
	return o.etag.value
}

// patch is the order after some droplets were replaced: in old and in now, nil
// stands for none. It costs a copy of the slice, not a sort.
func (o *order) patch(changed []replaced) *order {
	next := &order{sorted: slices.Clone(o.sorted), etag: o.etag}
	for _, c := range changed {
		if c.old != nil && c.now != nil && compareDroplets(c.old, c.now) == 0 {
			i, ok := slices.BinarySearchFunc(next.sorted, c.old, compareDroplets)
			if ok {
				next.sorted[i] = c.now
			}
			if c.old.ID != c.now.ID {
				next.etag = new(etag)
			}
			continue
		}
		next.etag = new(etag)
		if c.old != nil {
			if i, ok := slices.BinarySearchFunc(next.sorted, c.old, compareDroplets); ok {
				next.sorted = slices.Delete(next.sorted, i, i+1)
			}
		}
		if c.now != nil {
			i, _ := slices.BinarySearchFunc(next.sorted, c.now, compareDroplets)
			next.sorted = slices.Insert(next.sorted, i, c.now)
		}
	}
	return next
}

type replaced struct{ old, now *Droplet }

// NodesWithoutCloud returns the sorted names of the nodes that may lead without a token. It includes those that are down.
func (s *State) NodesWithoutCloud() (names []string) {
	for m := range s.Members.Values() {
		if m.NoCloud && !m.NeverLead {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return names
}
