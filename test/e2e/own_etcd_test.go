package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// ownEtcdScript starts a member from Debian's package. Its arguments are the name, the address and the initial cluster.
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
ETCD_AUTO_COMPACTION_RETENTION=1h
END
systemctl unmask etcd
systemctl start --no-block etcd`

// TestOwnEtcd follows docs/etcd.md from three droplets with Debian's etcd to grpcurl, the restore of a snapshot, and a failover.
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

	const section = "Use your own etcd"
	addresses := strings.NewReplacer("10.0.0.11", nodes[0].Address, "10.0.0.12", nodes[1].Address, "10.0.0.13", nodes[2].Address)
	for _, d := range nodes {
		s.putFile(d, "/usr/bin/doproxy", fileText(t, program(t, "doproxy")))
		s.putFile(d, "/root/doproxy.yml", simulatorAddress+addresses.Replace(s.guide(section, 0)))
		t.Log(s.shell(d.ID, "cd /root; echo "+dosim.DefaultToken+" | "+s.guide(section, 1)))
	}
	s.putFile(first, "/root/pools.yml", s.pools)
	s.putFile(first, "/usr/bin/grpcurl", fileText(t, program(t, "grpcurl")))
	const asRoot = "set -e; export HOME=/root USER=root; cd\n"
	t.Log(s.shell(first.ID, asRoot+s.guide(section, 2)))
	s.awaitShell(first.ID, asRoot+s.guide("Scale with grpcurl", 0))
	s.awaitShell(first.ID, "curl -s http://127.0.0.1/ | grep web-2")

	s.restoreOwnSnapshot(nodes)

	holder := s.holder(s.address)
	s.powerOff(nodes[slices.IndexFunc(nodes, func(d dosim.DropletView) bool { return d.ID == holder })])
	s.wantIn(s.typed(s.guide("Try a failover", 0)), "web-")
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
	s.typed("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 -subj /CN=etcd -keyout etcd.key -out etcd.crt " +
		"-addext subjectAltName=" + strings.Join(names, ",") + "; cp etcd.crt etcd-ca.crt")

	for _, d := range nodes {
		for _, name := range []string{"etcd.key", "etcd.crt", "etcd-ca.crt"} {
			s.putFile(d, "/etc/doproxy/"+name, fileText(s.t, s.home+"/"+name))
		}
		s.awaitShell(d.ID, "systemctl mask etcd; apt-get install -y etcd-server etcd-client")
		s.shell(d.ID, fmt.Sprintf(ownEtcdScript, d.Name, d.Address, strings.Join(peers, ",")))
	}
	s.awaitShell(nodes[0].ID, "etcdctl endpoint health")
	return nodes
}

// restoreOwnSnapshot checks that every agent forgets a change that was made after the snapshot.
func (s *etcdSite) restoreOwnSnapshot(nodes []dosim.DropletView) {
	snapshot := s.shell(nodes[0].ID, "etcdctl snapshot save /root/saved.db >/dev/null 2>&1 && cat /root/saved.db")
	s.shell(nodes[0].ID, "doproxy pause --reason after-the-snapshot")
	for _, d := range nodes {
		s.awaitShell(d.ID, "doproxy status | grep after-the-snapshot")
	}

	for _, d := range nodes {
		s.putFile(d, "/root/FILE", snapshot)
		s.shell(d.ID, "systemctl stop etcd")
	}
	for _, d := range nodes {
		s.shell(d.ID, "set -e; cd /root\n"+s.guide("Restore a snapshot", 0))
	}
	for _, d := range nodes {
		s.awaitShell(d.ID, "doproxy verify; ! doproxy status | grep after-the-snapshot")
	}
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
