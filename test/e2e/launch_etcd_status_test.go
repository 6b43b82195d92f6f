package e2e

import "testing"

// TestLaunchedEtcdIsObservable checks that etcd's journal has its first start, although the vendor's script has replaced the machine ID,
// and that the status has the cluster's name and whole cost.
//
//test:tier release
//test:part etcd
func TestLaunchedEtcdIsObservable(t *testing.T) {
	s := newEtcdSite(t)
	s.launch("--nodes", "1")
	balancer := s.balancers()[0].ID

	s.wantIn(s.shell(balancer, "journalctl --no-pager -u doproxy-etcd"), "starting an etcd server")
	s.awaitShell(balancer, `doproxy status -o json | grep '"launch_name": *"doproxy"'`)
	s.awaitShell(balancer, `doproxy status -o json | grep -E '"load_balancers_cost_hourly_micros": *"?[1-9]'`)
}
