package progress

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	catalog "github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/readiness"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/condition"
	"github.com/doproxy/doproxy/server/internal/phrase"
)

// ttl returns how long clients may cache a name's addresses.
func ttl(st *inventory.State, fqdn string) time.Duration {
	seconds := inventory.DefaultTTL
	for _, n := range st.Settings.Ingress.DNS {
		if n.FQDN() == fqdn {
			seconds = cmp.Or(n.TTL, seconds)
		}
	}
	return time.Duration(seconds) * time.Second
}

// DrainFollower tracks a node's drain.
type DrainFollower struct {
	Name        string
	machine     inventory.Identity       // identifies the node's addresses, even under another name
	IsRequester bool                     // this stream started the drain
	Records     map[string]time.Duration // TTLs of the names that last resolved to the node
	Expire      time.Time                // when removed records leave clients' caches; zero if none
}

// ObserveDNS records which names resolve to the node, and extends Expire for those that stopped.
func (f *DrainFollower) ObserveDNS(st *inventory.State, now time.Time) {
	f.machine = st.Identity(f.Name)
	there := map[string]time.Duration{}
	for fqdn, d := range st.DNS.All() {
		for _, r := range d.Records {
			if f.machine.IsNamedBy(r) {
				there[fqdn] = ttl(st, fqdn)
			}
		}
	}
	for fqdn, ttl := range f.Records {
		if _, still := there[fqdn]; !still {
			if at := now.Add(ttl); at.After(f.Expire) {
				f.Expire = at
			}
		}
	}
	f.Records = there
}

// Snapshot returns the node's remaining addresses, DNS records and sessions.
func (f *DrainFollower) Snapshot(st *inventory.State, now time.Time) *pb.DrainNodeResponse {
	f.ObserveDNS(st, now)
	m := &pb.DrainNodeResponse{Node: api.NodeToProto(st, f.Name, now), DnsRecords: api.DNSRecordsToProto(st, f.machine.IsNamedBy)}
	for _, address := range api.SortedAddresses(st.Assignments) {
		a := st.Assignments.Get(address)
		if f.machine.IsReachedBy(a) {
			m.ReservedIps = append(m.ReservedIps, api.ReservedIPToProto(address, a))
		}
	}
	if len(m.DnsRecords) == 0 {
		m.DnsExpireTime = api.Timestamp(f.Expire.Truncate(time.Second))
	}
	m.Sessions = m.Node.Sessions
	return m
}

// Progress returns what the drain waits for, and when to evaluate it again if the state does not change.
func (f *DrainFollower) Progress(st *inventory.State, now time.Time) (m *pb.DrainNodeResponse, next time.Time, err error) {
	member := st.Members.Get(f.Name)
	if member == nil {
		return nil, next, apierror.NodeNotFound(f.Name, slices.Sorted(st.Members.Keys()))
	}
	if member.Drained.IsZero() {
		return nil, next, drainCancelled(f.Name)
	}
	m = f.Snapshot(st, now)
	node := st.Nodes.Get(f.Name)
	away := len(m.ReservedIps) == 0 && len(m.DnsRecords) == 0
	failover, failoverEnd := readiness.ExternalFailover(member, node, now)
	var waiting string
	switch stuck := condition.Blockers(st, nil); {
	case len(stuck) > 0 && (!away || st.Err != nil):
		m.Conditions = api.ConditionsToProto(stuck)
		return m, next, nil
	case len(m.ReservedIps) > 0:
		waiting = waitsForAddress(st, m.ReservedIps[0])
	case len(m.DnsRecords) > 0:
		r := m.DnsRecords[0]
		waiting = fmt.Sprintf("DNS record %s of %s is pending removal%s", r.Address, r.Fqdn, phrase.Because(cmp.Or(r.Error, r.Reason)))
	case now.Before(f.Expire):
		waiting = "clients may cache its address until " + f.Expire.UTC().Format(time.RFC3339)
		next = f.Expire
	case failover != "":
		waiting, next = failover, failoverEnd
	case node == nil:
		waiting = f.Name + " is unresponsive: its session count is unknown"
	case !node.Drained:
		waiting = f.Name + " has not reported its sessions yet"
	case node.Sessions > 0:
		waiting = fmt.Sprintf("%d sessions are open", node.Sessions)
	default:
		m.Done = true
		return m, next, nil
	}
	m.Conditions = api.ConditionsToProto([]inventory.Condition{{Key: string(catalog.NodeDraining), Type: catalog.NodeDraining,
		Node:    f.Name,
		Message: waiting}})
	return m, next, nil
}

func waitsForAddress(st *inventory.State, ip *pb.ReservedIp) string {
	if ip.Error == "" {
		ip.Error = addressCondition(st, ip.Address)
	}
	if ip.Error != "" {
		return fmt.Sprintf("reserved IP %s cannot move: %s", ip.Address, ip.Error)
	}
	return fmt.Sprintf("reserved IP %s has not moved yet", ip.Address)
}
