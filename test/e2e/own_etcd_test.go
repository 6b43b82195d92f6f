package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
)

var (
	ownEtcdFile    = runBlock(etcdPage, "Use your own etcd", 0)
	ownEtcdSetup   = runBlock(etcdPage, "Use your own etcd", 1)
	ownEtcdPools   = runBlock(etcdPage, "Use your own etcd", 2)
	ownEtcdUser    = runBlock(etcdPage, "Authentication", 0)
	ownEtcdEnable  = runBlock(etcdPage, "Authentication", 1)
	ownEtcdRestore = runBlock(etcdPage, "Restore a snapshot", 0)
)

// ownEtcdScript starts a member from Debian's package. Its arguments are the name, the address, the initial cluster and the page's setting
// for compaction.
const ownEtcdScript = `set -e
cat >/etc/default/etcd <<END
ETCD_NAME=%[1]s
ETCD_LISTEN_CLIENT_URLS=https://%[2]s:2379,http://127.0.0.1:2379
ETCD_ADVERTISE_CLIENT_URLS=https://%[2]s:2379
ETCD_LISTEN_PEER_URLS=http://%[2]s:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://%[2]s:2380
ETCD_INITIAL_CLUSTER=%[3]s
ETCD_CERT_FILE=/etc/doproxy/etcd.crt
ETCD_KEY_FILE=/etc/doproxy/etcd.key
ETCD_TRUSTED_CA_FILE=/etc/doproxy/etcd-ca.crt
ETCD_CLIENT_CERT_AUTH=true
%[4]s
END
systemctl unmask etcd
systemctl start --no-block etcd`

// TestOwnEtcd follows docs/etcd.md from three droplets with Debian's etcd to grpcurl, the restore of a snapshot, authentication,
// and a failover.
//
//test:schedule alone (its machines would starve the clusters of other tests)
//test:tier release
//test:part etcd
func TestOwnEtcd(t *testing.T) {
	s := newEtcdSite(t)
	nodes := s.startOwnEtcd()
	first := nodes[0]
	ip, _, err := s.cloud.API.ReservedIPs.Create(t.Context(), &godo.ReservedIPCreateRequest{Region: "nyc3"})
	if err != nil {
		t.Fatal(err)
	}
	s.address = ip.IP

	addresses := standIns{reservedIP: s.address, etcdMembers: [3]string{nodes[0].Address, nodes[1].Address, nodes[2].Address}}
	for _, d := range nodes {
		s.putFile(d, "/usr/bin/doproxy", fileText(t, program(t, "doproxy")))
		s.putFile(d, "/root/doproxy.yml", simulatorAddress+ownEtcdFile.printed(t, addresses))
		t.Log(s.asRoot(d, s.guide(ownEtcdSetup), dosim.DefaultToken+"\n"))
	}
	s.putFile(first, "/root/pools.yml", s.pools)
	s.putFile(first, "/usr/bin/grpcurl", fileText(t, program(t, "grpcurl")))
	t.Log(s.asRoot(first, s.guide(ownEtcdPools), ""))
	s.awaitShell(first.ID, inRootsHome+s.guide(etcdScale))
	s.awaitShell(first.ID, "curl -s http://127.0.0.1/ | grep web-2")

	s.restoreOwnSnapshot(nodes)
	s.restrictOwnEtcd(nodes)

	holder := s.holder(s.address)
	s.powerOff(nodes[slices.IndexFunc(nodes, func(d dosim.DropletView) bool { return d.ID == holder })])
	s.wantIn(s.typed(s.guide(etcdFailover)), "web-")
}

func (s *etcdSite) startOwnEtcd() []dosim.DropletView {
	for _, name := range []string{"lb-1", "lb-2", "lb-3"} {
		d, _, err := s.cloud.API.Droplets.Create(s.t.Context(), &godo.DropletCreateRequest{
			Name: name, Region: "nyc3", Size: "s-1vcpu-1gb", Image: godo.DropletCreateImage{Slug: "debian-13-x64"},
		})
		if err != nil {
			s.t.Fatal(err)
		}
		eventually(s.t, "the droplet is found", func() error { _, _, err := s.cloud.API.Droplets.Get(s.t.Context(), d.ID); return err })
		s.cloud.Await(d.ID)
	}

	nodes := s.cloud.Droplets()
	var peers, names []string
	for _, d := range nodes {
		peers = append(peers, d.Name+"=http://"+d.Address+":2380")
		names = append(names, "IP:"+d.Address)
	}
	s.typed("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 -subj /CN=doproxy " +
		"-keyout etcd.key -out etcd.crt -addext subjectAltName=" + strings.Join(names, ",") + "; cp etcd.crt etcd-ca.crt")
	compaction := printedSpan(s.t, etcdPage, "Compaction", "ETCD_", standIns{})

	for _, d := range nodes {
		for _, name := range []string{"etcd.key", "etcd.crt", "etcd-ca.crt"} {
			s.putFile(d, "/etc/doproxy/"+name, fileText(s.t, s.home+"/"+name))
		}
		s.awaitShell(d.ID, "systemctl mask etcd; apt-get install -y etcd-server etcd-client")
		s.shell(d.ID, fmt.Sprintf(ownEtcdScript, d.Name, d.Address, strings.Join(peers, ","), compaction))
	}
	s.awaitShell(nodes[0].ID, "etcdctl endpoint health")
	return nodes
}

// restoreOwnSnapshot checks that every agent forgets a change that was made after the snapshot.
func (s *etcdSite) restoreOwnSnapshot(nodes []dosim.DropletView) {
	inline := func(prefix string) string {
		return printedSpan(s.t, etcdPage, ownEtcdRestore.heading, prefix, standIns{})
	}
	s.asRoot(nodes[0], inline("etcdctl snapshot"), "")
	snapshot := s.shell(nodes[0].ID, "cat /root/FILE")
	s.shell(nodes[0].ID, "doproxy pause --reason after-the-snapshot")
	for _, d := range nodes {
		s.awaitShell(d.ID, "doproxy status | grep after-the-snapshot")
	}

	for _, d := range nodes {
		s.putFile(d, "/root/FILE", snapshot)
		s.asRoot(d, inline("systemctl"), "")
	}
	for _, d := range nodes {
		s.asRoot(d, s.guide(ownEtcdRestore), "")
	}
	for _, d := range nodes {
		s.awaitShell(d.ID, "doproxy verify; ! doproxy status | grep after-the-snapshot")
	}
}

// restrictOwnEtcd checks that only the agents can write afterwards. Their certificate has the user's name.
func (s *etcdSite) restrictOwnEtcd(nodes []dosim.DropletView) {
	passwordTwice := strings.Repeat("secret\n", 2)
	s.asRoot(nodes[0], s.guide(ownEtcdUser), passwordTwice)
	s.asRoot(nodes[0], s.guide(ownEtcdEnable), passwordTwice)

	s.wantIn(s.shell(nodes[0].ID, "etcdctl put /doproxy/default/anonymous 1 || true"), "user name is empty")
	s.awaitShell(nodes[0].ID, "doproxy pause --reason with-authentication")
	for _, d := range nodes {
		s.awaitShell(d.ID, "doproxy status | grep with-authentication")
	}
	s.awaitShell(nodes[0].ID, "doproxy resume")
}

// putFile writes a file that anyone may read and run.
func (s *etcdSite) putFile(d dosim.DropletView, path, text string) {
	s.t.Helper()
	cmd := s.cloud.Machine(d.ID).Command(s.t.Context(), "install", "-D", "/dev/stdin", path)
	cmd.Stdin = strings.NewReader(text)
	if _, err := capture(cmd); err != nil {
		s.t.Fatal(err)
	}
}
