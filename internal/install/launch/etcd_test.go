package launch

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/model/etcdrepair"
	"github.com/doproxy/doproxy/internal/remote/etcdhost"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
)

func TestEtcdPlan(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	const row = "etcd, with a member on each load balancer; this choice is final"

	out, _ := w.must("--region", "nyc3", "--dry-run", w.file(""))
	checkCount(t, out, "raft, which is built in (or use --store etcd); this choice is final", 1)
	out, _ = w.must("--region", "nyc3", "--dry-run", "--store", "etcd", w.file(""))
	checkCount(t, out, row, 1)
	out, _ = w.must("--region", "nyc3", "--dry-run", w.file("store: etcd"))
	checkCount(t, out, row, 1)
}

func TestEtcdRejectsBeforeThePurchase(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	args := func(file string, flags ...string) []string {
		return append(flags, "--region", "nyc3", "--yes", w.file(file))
	}

	w.refuses(cli.ExitUsage, args("", "--store", "consul"), "must be raft or etcd")
	w.refuses(cli.ExitUsage, args("", "--store", "etcd", "--nodes", "7"), "must be 1 to 5")
	w.refuses(cli.ExitRefused, args("", "--store", "etcd", "--image", "ubuntu-24-04-x64"), "needs Debian 13")
	w.refuses(cli.ExitUsage, args(`etcd: {endpoints: ["http://127.0.0.1:2379"]}`), "--store etcd", "docs/etcd.md#use-your-own-etcd")
}

func TestEtcdNamesWhyAnAddressIsRejected(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	w.fault(dosim.Fault{Kind: dosim.FaultEdit, Method: http.MethodGet, Path: "/v2/droplets",
		Set: map[string]any{"droplets.*.networks.v4.1.ip_address": "198.18.1.1"}})

	_, got, _ := w.run(t.Context(), "--region", "nyc3", "--yes", "--store", "etcd", "--nodes", "1", w.file(""))
	for _, want := range []string{"etcd member", "198.18.1.1", "digitalocean.allow_addresses"} {
		if !strings.Contains(got, want) {
			t.Errorf("got %s\nwant %q in it", got, want)
		}
	}
}

func TestStoreOfExistingClusterStays(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	w.must("--region", "nyc3", "--yes", w.file(""))
	w.refuses(cli.ExitRefused, []string{"--yes", "--store", "etcd"}, "was launched with the store raft")

	// The marker is all that another workstation has.
	w.call(http.MethodPost, "tags", map[string]string{"name": etcdMarker(defaultName, testUID)})
	w.refuses(cli.ExitRefused, []string{"--yes", "--store", "raft"}, "was launched with the store etcd")
}

func etcdHost(n byte) etcdhost.Host {
	return etcdhost.Host{Remote: &provision.Remote{Name: provision.MachineName("shop", int(n))}, Private: netip.AddrFrom4([4]byte{10, 0, 0, n})}
}

func TestLeaderIsLeftOnlyWhatItCanDo(t *testing.T) {
	st := new(inventory.State)
	nodes, members := map[string]*inventory.Node{}, map[string]*inventory.Member{}
	var running []cloud.Droplet
	var working etcdrepair.Quorum
	for n := range byte(3) {
		h := etcdHost(n + 1)
		nodes[h.Name], members[h.Name] = &inventory.Node{Name: h.Name}, &inventory.Member{Name: h.Name}
		running = append(running, cloud.Droplet{Droplet: inventory.Droplet{Name: h.Name}})
		working = append(working, etcdrepair.ListedMember{Member: h.Member(), Responds: true})
	}
	st.Nodes, st.Members = inventory.MapOf(nodes), inventory.MapOf(members)
	oneDown := append(slices.Clone(working[:2]), etcdrepair.ListedMember{Member: working[2].Member})
	unstarted := append(slices.Clone(working), etcdrepair.ListedMember{Member: etcdrepair.Member{PeerURLs: []string{"https://10.0.0.9:2380"}}})

	for name, c := range map[string]struct {
		members etcdrepair.Quorum
		running []cloud.Droplet
		want    bool
	}{
		"all work":                     {working, running, true},
		"a deleted droplet":            {oneDown, running[:2], true},
		"a dead member on a live node": {oneDown, running, false},
		"a node without a member":      {working[:2], running, false},
		"a member that never started":  {unstarted, running, false},
		"one member":                   {working[:1], running[:1], false},
	} {
		if got := needsNoRepair(st, c.members, c.running); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestEtcdVersions(t *testing.T) {
	for versions, want := range map[[2]string]bool{{"3.5", "3.5"}: true, {"3.5", "3.6"}: false, {"3.4", "3.4"}: false} {
		if err := checkEtcdVersions([]etcdhost.Host{etcdHost(1), etcdHost(2)}, versions[:]); (err == nil) != want {
			t.Errorf("%v: got %v, want acceptance: %t", versions, err, want)
		}
	}
}
