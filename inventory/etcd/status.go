package etcd

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/doproxy/doproxy/internal/model/etcdhealth"
	"github.com/doproxy/doproxy/internal/model/lists"
)

// statusTimeout bounds all requests to one endpoint. A command waits for them.
const statusTimeout = 2 * time.Second

// endpointStatus is what one endpoint says of itself and of the cluster.
type endpointStatus struct {
	self    etcdhealth.Member
	leader  uint64
	members []*etcdserverpb.Member
	alarms  []string
}

// Status asks each endpoint for its status. It changes nothing, needs no quorum, and omits what etcd does not reveal to this user.
// A Store from New reports nothing.
func (s *Store) Status(ctx context.Context) etcdhealth.Status {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()

	endpoints := s.currentEndpoints()
	all := make([]endpointStatus, len(endpoints))
	var calls sync.WaitGroup
	for i, e := range endpoints {
		calls.Go(func() { all[i] = s.queryEndpoint(ctx, e) })
	}
	calls.Wait()
	return mergeStatuses(all)
}

func (s *Store) queryEndpoint(ctx context.Context, e endpoint) endpointStatus {
	maintenance := etcdserverpb.NewMaintenanceClient(e.conn)
	status, err := maintenance.Status(clientv3.WithRequireLeader(ctx), &etcdserverpb.StatusRequest{})
	result := endpointStatus{leader: status.GetLeader(), alarms: alarmsIn(status.GetErrors()), self: etcdhealth.Member{
		ID: status.GetHeader().GetMemberId(), Endpoint: e.url, State: stateOf(err), Version: status.GetVersion(),
		Size: status.GetDbSize(), SizeInUse: status.GetDbSizeInUse(), Quota: status.GetDbSizeQuota(),
	}}
	if result.self.State == etcdhealth.Unreachable || result.self.State == etcdhealth.Unknown {
		result.self.Error = rpctypes.ErrorDesc(err)
		return result
	}

	// Without the list, the endpoints stand for the members.
	if list, err := etcdserverpb.NewClusterClient(e.conn).MemberList(ctx, &etcdserverpb.MemberListRequest{}); err == nil {
		result.self.ID = list.GetHeader().GetMemberId()
		result.members = list.GetMembers()
	}
	if result.self.Quota == 0 {
		s.addMetrics(ctx, &result.self)
	}
	return result
}

// stateOf interprets the result of a call that requires a leader. etcd checks for a leader first, and for permissions after that.
func stateOf(err error) etcdhealth.State {
	switch {
	case err == nil, isError(err, rpctypes.ErrPermissionDenied):
		return etcdhealth.Healthy
	case hasNoLeader(err):
		return etcdhealth.NoLeader
	case isUnavailable(err):
		return etcdhealth.Unreachable
	}
	return etcdhealth.Unknown
}

// alarmsIn finds the alarms among a status's errors. The Alarm call would need a quorum, and write to etcd's log.
func alarmsIn(errors []string) (alarms []string) {
	for _, name := range etcdserverpb.AlarmType_name {
		if strings.Contains(strings.Join(errors, " "), name) {
			alarms = append(alarms, name)
		}
	}
	return alarms
}

// mergeStatuses matches the endpoints to the member list.
func mergeStatuses(all []endpointStatus) (status etcdhealth.Status) {
	source := bestInformed(all)
	withoutEndpoint := etcdhealth.Unlisted
	for _, e := range all {
		status.Alarms = lists.Set(status.Alarms, e.alarms)
		if slices.ContainsFunc(source.members, e.leadsTo) {
			continue
		}
		status.Members = append(status.Members, e.self)
		if e.self.ID == 0 {
			withoutEndpoint = etcdhealth.Unknown
		}
	}

	for _, listed := range source.members {
		m := etcdhealth.Member{State: withoutEndpoint, Endpoint: cmp.Or(listed.GetClientURLs()...)}
		if i := slices.IndexFunc(all, func(e endpointStatus) bool { return e.leadsTo(listed) }); i >= 0 {
			m = all[i].self
		}
		m.ID = listed.GetID()
		m.Name = listed.GetName()
		m.Hosts = hostsOf(slices.Concat(listed.GetPeerURLs(), listed.GetClientURLs()))
		m.IsVoter = !listed.GetIsLearner()
		if source.leader != 0 {
			m.IsLeader = m.ID == source.leader
		}
		status.Members = append(status.Members, m)
	}
	slices.SortStableFunc(status.Members, func(a, b etcdhealth.Member) int { return cmp.Compare(a.Name, b.Name) })
	return status
}

// bestInformed returns a status with a member list. That of a member without a leader may be outdated, so it is the last choice.
func bestInformed(all []endpointStatus) (best endpointStatus) {
	for _, e := range all {
		if len(e.members) > 0 && best.self.State != etcdhealth.Healthy {
			best = e
		}
	}
	return best
}

// leadsTo prefers the ID, because an endpoint need not be a URL that its member advertises.
func (e endpointStatus) leadsTo(m *etcdserverpb.Member) bool {
	if e.self.ID != 0 {
		return e.self.ID == m.GetID()
	}
	return slices.Contains(m.GetClientURLs(), strings.TrimSuffix(e.self.Endpoint, "/"))
}

func hostsOf(urls []string) (hosts []string) {
	for _, text := range urls {
		if u, err := url.Parse(text); err == nil {
			hosts = append(hosts, u.Hostname())
		}
	}
	return lists.Set(hosts)
}
