package web_test

import (
	"net/http"
	"strings"
	"testing"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestBalancersShowEtcd(t *testing.T) {
	s := newSite(t)
	s.logIn()
	s.api.onStatus = func(_ int, m *pb.GetStatusResponse) { m.Store = "etcd" }
	s.api.answers["GetStore"] = &pb.Store{Etcd: &pb.EtcdStatus{Quorum: true, Alarms: []string{"NOSPACE"}, Members: []*pb.EtcdMember{
		{Id: "1", DisplayName: "first", Leader: true, Health: "healthy", SizeBytes: 12 << 20, QuotaBytes: 256 << 20},
		{Id: "2", DisplayName: "second", Voter: true, Health: "no_leader"},
	}}}

	page := s.do(http.MethodGet, "/balancers", nil).Body.String()
	for _, want := range []string{"second", "no leader", "12 MiB", "256 MiB", "NOSPACE", "one more failure"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
}
