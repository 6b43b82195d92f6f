package progress

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/condition"
	"github.com/doproxy/doproxy/server/internal/eventtype"
	"github.com/doproxy/doproxy/server/internal/phrase"
)

// ttl is how long clients may remember a name's addresses.
func ttl(st *inventory.State, fqdn string) time.Duration {
	seconds := inventory.DefaultTTL
	for _, n := range st.Settings.Ingress.DNS {
		if n.FQDN() == fqdn {
			seconds = cmp.Or(n.TTL, seconds)
		}
	}
	return time.Duration(seconds) * time.Second
}

// DrainFollower tells how far the drain of a node has come.
type DrainFollower struct {
	Name        string
	machine     inventory.Identity       // what leads to the node, whatever name it is recorded under
	IsRequester bool                     // this stream asked for the drain; otherwise it was asked for before
	Records     map[string]time.Duration // TTL by name, of those that had a record of it when last looked
	Expire      time.Time                // when the last client may have forgotten the records that are gone; zero is there were none
}

// ObserveDNS looks which names have records of the node, and since when others have
// none any more.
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

// Snapshot is what stands between the node and a restart that disturbs nobody.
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

// Progress is the picture, and when it changes without a change of the state.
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
	m.Conditions = api.ConditionsToProto([]inventory.Condition{{Key: string(eventtype.DrainWaiting), Type: eventtype.DrainWaiting,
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
