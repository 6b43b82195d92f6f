package storeservice

import (
	"net/netip"
	"testing"

	"github.com/doproxy/doproxy/internal/model/etcdhealth"
	"github.com/doproxy/doproxy/inventory"
)

func TestEtcdVotersAreMatchedByAddress(t *testing.T) {
	status := etcdhealth.Status{Members: []etcdhealth.Member{
		{Hosts: []string{"10.0.0.1"}, IsVoter: true, State: etcdhealth.Healthy},
		{Hosts: []string{"etcd.example.com"}, IsVoter: true, State: etcdhealth.Healthy},
		{Hosts: []string{"10.0.0.3"}, IsVoter: true, State: etcdhealth.NoLeader},
		{Hosts: []string{"10.0.0.4"}, State: etcdhealth.Healthy},
	}}
	for address, want := range map[string]restartCount{
		"10.0.0.1": {voters: 3, stopping: 1, remaining: 1},
		"10.0.0.3": {voters: 3, stopping: 1, remaining: 2},
		"10.0.0.4": {voters: 3, remaining: 2},
	} {
		if got := countEtcdVoters(status, &inventory.Member{PrivateIPv4: netip.MustParseAddr(address)}); got != want {
			t.Errorf("%s: got %+v, want %+v", address, got, want)
		}
	}
}
