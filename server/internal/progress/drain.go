package server

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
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

// drainFollower tells how far the drain of a node has come.
type drainFollower struct {
	name    string
	machine inventory.Identity       // what leads to the node, whatever name it is recorded under
	asked   bool                     // this stream asked for the drain; otherwise it was asked for before
	records map[string]time.Duration // TTL by name, of those that had a record of it when last looked
	expire  time.Time                // when the last client may have forgotten the records that are gone; zero is there were none
}

// note looks which names have records of the node, and since when others have
// none any more.
func (f *drainFollower) note(st *inventory.State, now time.Time) {
	f.machine = st.Identity(f.name)
	there := map[string]time.Duration{}
	for fqdn, d := range st.DNS.All() {
		for _, r := range d.Records {
			if f.machine.IsNamedBy(r) {
				there[fqdn] = ttl(st, fqdn)
			}
		}
	}
	for fqdn, ttl := range f.records {
		if _, still := there[fqdn]; !still {
			if at := now.Add(ttl); at.After(f.expire) {
				f.expire = at
			}
		}
	}
	f.records = there
}

// picture is what stands between the node and a restart that disturbs nobody.
func (f *drainFollower) picture(st *inventory.State, now time.Time) *pb.DrainNodeResponse {
	f.note(st, now)
	m := &pb.DrainNodeResponse{Node: api.NodeToProto(st, f.name, now), DnsRecords: api.DNSRecordsToProto(st, f.machine.IsNamedBy)}
	for _, address := range api.SortedAddresses(st.Assignments) {
		a := st.Assignments.Get(address)
		if f.machine.IsReachedBy(a) {
			m.ReservedIps = append(m.ReservedIps, api.ReservedIPToProto(address, a))
		}
	}
	if len(m.DnsRecords) == 0 {
		m.DnsExpireTime = api.Timestamp(f.expire.Truncate(time.Second))
	}
	m.Sessions = m.Node.Sessions
	return m
}

// progress is the picture, and when it changes without a change of the state.
func (f *drainFollower) progress(st *inventory.State, now time.Time) (m *pb.DrainNodeResponse, next time.Time, err error) {
	member := st.Members.Get(f.name)
	if member == nil {
		return nil, next, nodeNotFound(f.name, slices.Sorted(st.Members.Keys()))
	}
	if member.Drained.IsZero() {
		return nil, next, undrained(f.name)
	}
	m = f.picture(st, now)
	node := st.Nodes.Get(f.name)
	away := len(m.ReservedIps) == 0 && len(m.DnsRecords) == 0
	var waiting string
	switch stuck := blockers(st, nil); {
	case len(stuck) > 0 && (!away || st.Err != nil):
		m.Conditions = api.ConditionsToProto(stuck)
		return m, next, nil
	case len(m.ReservedIps) > 0:
		waiting = waitsForAddress(st, m.ReservedIps[0])
	case len(m.DnsRecords) > 0:
		r := m.DnsRecords[0]
		waiting = fmt.Sprintf("DNS record %s of %s is pending removal%s", r.Address, r.Fqdn, because(cmp.Or(r.Error, r.Reason)))
	case now.Before(f.expire):
		waiting = "clients may cache its address until " + f.expire.UTC().Format(time.RFC3339)
		next = f.expire
	case node == nil:
		waiting = f.name + " is unresponsive: its session count is unknown"
	case !node.Drained:
		waiting = f.name + " has not reported its sessions yet"
	case node.Sessions > 0:
		waiting = fmt.Sprintf("%d sessions are open", node.Sessions)
	default:
		m.Done = true
		return m, next, nil
	}
	m.Conditions = api.ConditionsToProto([]inventory.Condition{{Key: string(EventDrainWaiting), Type: EventDrainWaiting, Node: f.name,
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
