package e2e

import (
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
)

var etcdShrink = runBlock(etcdPage, "Remove a load balancer", 0)

// TestLaunchedEtcdGrowsAndShrinks loses a machine while the cluster grows, repairs and shrinks it without the leader, turns
// replacement on and shrinks it as the page says, and loses the only machine with an agent while it grows again.
//
//test:schedule alone (its machines would starve the clusters of other tests)
//test:tier release
//test:part etcd
func TestLaunchedEtcdGrowsAndShrinks(t *testing.T) {
	s := newEtcdSite(t)
	s.launch("--nodes", "1")
	s.enableHTTPS()
	s.wantIn(s.shell(s.balancer("doproxy-lb-1").ID, "cat /etc/doproxy-etcd/member.env"), "ETCD_INITIAL_CLUSTER_STATE=existing")

	s.interrupt("adding a member on doproxy-lb-3", "launch", "--yes", "--nodes", "3")
	s.destroy(s.balancer("doproxy-lb-2").ID)
	s.wantIn(s.must("launch", "--yes"), "the store continues from doproxy-lb-1")
	s.checkMembers(3)

	s.disableAsEarlierVersions()
	s.powerOff(s.balancer("doproxy-lb-3"))
	s.wantIn(s.wantExit(cli.ExitRefused, "doproxy launch --yes"), "found doproxy-lb-3 powered off")
	s.destroy(s.balancer("doproxy-lb-3").ID)
	s.undisturbed("repair", func() { s.confirmed(s.guide(etcdRepair)) })
	s.checkMembers(3)
	s.wantIn(s.must("backup", "--allow-incomplete"), "disabled: true")
	s.underLoad("shrink by the fix", s.shrinkByFix)
	s.checkMembers(2)

	s.must("apply", "-f", s.write("on.yml", "load_balancers: {disabled: false}\n"))
	s.underLoad("shrink by the page", func() { s.confirmed(s.guide(etcdShrink)) })
	s.checkMembers(1)

	only := s.balancers()[0]
	s.must("scale", "web", "3")
	s.interrupt("adding a member on doproxy-lb-3", "launch", "--yes", "--nodes", "3")
	s.destroy(only.ID)
	s.wantIn(s.wantExit(cli.ExitRefused, "doproxy launch --yes"), "doproxy launch --name doproxy FILE")
	s.wantIn(s.typed("doproxy launch --yes pools.yml"), "the store continues from doproxy-lb-")
	s.checkMembers(3)
	s.awaitHTTPS(s.address, s.ca.roots)
	s.wantIn(s.must("pool", "show", "web", "-o", "yaml"), "desired: 3")
}

// disableAsEarlierVersions leaves the cluster as versions did whose leader replaced nothing.
func (s *etcdSite) disableAsEarlierVersions() {
	s.must("apply", "-f", s.write("off.yml", "load_balancers: {disabled: true}\n"))
	for _, d := range s.balancers() {
		s.shell(d.ID, "chown root: /etc/doproxy-etcd/ca.key && chmod 600 /etc/doproxy-etcd/ca.key")
	}
}

// shrinkByFix goes from three load balancers to two, with the commands in the error of a lower --nodes.
func (s *etcdSite) shrinkByFix() {
	const shrink = "doproxy launch --nodes 2"
	rejection := s.wantExit(cli.ExitRefused, shrink)
	commands := codeSpan.FindAllStringSubmatch(rejection, -1)
	if len(commands) < 2 || !strings.Contains(commands[1][1], "member remove") {
		s.t.Fatalf("got %s\nwant a drain, and then the removal of the member", rejection)
	}

	s.typed(commands[0][1])
	s.asRoot(s.balancer("doproxy-lb-1"), commands[1][1], "")
	s.destroy(s.balancer("doproxy-lb-3").ID)
	s.typed(shrink)
}

func (s *etcdSite) balancer(name string) dosim.DropletView {
	s.t.Helper()
	for _, d := range s.balancers() {
		if d.Name == name {
			return d
		}
	}
	s.t.Fatalf("got no droplet, want %s", name)
	return dosim.DropletView{}
}
