package e2e

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/internal/testutil/rerun"
	"github.com/doproxy/doproxy/internal/testutil/s3test"
)

const etcdPage = "docs/etcd.md"

var (
	etcdLaunch   = runBlock(etcdPage, "Launch a cluster", 0)
	etcdInspect  = runBlock(etcdPage, "Launch a cluster", 1)
	etcdScale    = runBlock(etcdPage, "Scale with grpcurl", 0)
	etcdFailover = runBlock(etcdPage, "Try a failover", 0)
	etcdReplace  = runBlock(etcdPage, "Replace a load balancer", 0)
	etcdRepair   = runBlock(etcdPage, "Replace a load balancer", 1)
	etcdQuorum   = runBlock(etcdPage, "Restore the quorum", 0)
)

// TestLaunchOnEtcd follows docs/etcd.md under load. It destroys the machine that leads etcd and doproxy and holds the address, which the
// cluster replaces with no command. It then replaces all of them.
//
//test:schedule alone (one lost request fails it)
//test:tier release
//test:part etcd
func TestLaunchOnEtcd(t *testing.T) {
	s := newEtcdSite(t)
	before := s.account()
	s.launch()
	s.enableHTTPS()
	originals := s.balancers()
	s.wantIn(s.asRoot(originals[0], s.guide(etcdInspect), ""), "/doproxy/default/election/leader")
	s.wantIn(s.must("cluster", "member", "list"), originals[0].Name)
	s.wantIn(s.must("store", "status"), "256")
	s.checkConfinement(originals[0])
	s.underLoad("scale", s.scaleWithGrpcurl)

	lost := originals[0]
	s.underLoad("give all roles to "+lost.Name, func() { s.giveAllRoles(lost) })
	const agentPID = "systemctl show --value -p MainPID doproxy"
	agent := s.shell(originals[1].ID, agentPID)
	s.underLoad("destroy "+lost.Name, func() {
		s.destroy(lost.ID)
		s.typed(s.guide(etcdFailover))
		s.awaitFull(3, false, func(d dosim.DropletView) bool { return d.ID == lost.ID })
	})
	s.checkMembers(3)
	if got := s.shell(originals[1].ID, agentPID); got != agent {
		t.Errorf("got the agent %s, want %s: it must learn the endpoints without a restart", got, agent)
	}
	s.wantIn(s.typed(s.guide(etcdRepair)), "Nothing to create")

	newest := s.balancers()[2].ID
	s.underLoad("replace all", func() { s.typed(s.guide(etcdReplace)) })
	if oldest := s.balancers()[0]; oldest.ID <= newest {
		t.Errorf("got %s, want only new load balancers", oldest.Name)
	}
	s.checkMembers(3)

	s.undisturbed("restart and upgrade", func() {
		s.must("node", "restart", "--all", "--yes")
		s.must("upgrade", "--min-healthy=1s", s.write("next", fileText(t, program(t, "doproxy"))+"next"))
	})
	s.rebootInTurn()
	s.deleteCluster(before)
}

// TestLaunchedEtcdReplacesADeadMachine powers a load balancer off, and kills the leader at each step of its replacement.
//
//test:schedule alone (its machines would starve the clusters of other tests)
//test:tier release
//test:part etcd
func TestLaunchedEtcdReplacesADeadMachine(t *testing.T) {
	s := newEtcdSite(t)
	s.launch()
	s.must("apply", "-f", s.write("soon.yml", "load_balancers: {replace_after: 20s}\n"))

	dead := s.balancers()[1]
	s.powerOff(dead)
	s.awaitFull(3, true, func(d dosim.DropletView) bool { return d.ID == dead.ID })
	s.checkMembers(3)

	s.must("launch", "--yes", "--nodes", "1")
	s.checkMembers(1)
}

// TestLaunchedEtcdRenewsItself replaces a load balancer for its age, and then all of them for a new size, under load.
//
//test:schedule alone (one lost request fails it)
//test:tier release
//test:part etcd
func TestLaunchedEtcdRenewsItself(t *testing.T) {
	s := newEtcdSite(t)
	s.launch()
	s.enableHTTPS()

	aged := s.balancers()[1]
	if _, err := s.cloud.Admin.SetDroplet(t.Context(), aged.ID, dosim.DropletChange{CreatedAt: time.Now().Add(-48 * time.Hour)}); err != nil {
		t.Fatal(err)
	}
	s.underLoad("max_age", func() {
		s.must("apply", "-f", s.write("age.yml", "load_balancers: {max_age: 24h}\n"))
		s.awaitFull(3, false, func(d dosim.DropletView) bool { return d.ID == aged.ID })
	})
	s.checkMembers(3)

	const size = "s-2vcpu-2gb"
	s.underLoad("size", func() {
		s.must("apply", "-f", s.write("size.yml", "load_balancers: {size: "+size+"}\n"))
		s.awaitFull(3, false, func(d dosim.DropletView) bool { return d.Size != size })
	})
	s.checkMembers(3)
}

// TestLaunchedEtcdRecovery grows a cluster from one node, with interruptions. The cluster then loses its quorum, and then all machines
// and the workstation.
//
//test:schedule alone (its machines would starve the clusters of other tests)
//test:tier release
//test:part etcd
func TestLaunchedEtcdRecovery(t *testing.T) {
	s := newEtcdSite(t)
	before := s.account()
	s.interrupt("forming the cluster", "launch", "--yes", "--store", "etcd", "--nodes", "1", filepath.Join(s.home, "pools.yml"))
	s.launch("--nodes", "1")
	s.enableHTTPS()
	s.wantIn(s.must("launch"), "Nothing to create")
	s.checkMembers(1)

	if out, err := (&upgrading{laptop: s.laptop}).rotateToken(dosim.DefaultToken); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	s.interrupt("adding a member on doproxy-lb-3", "launch", "--yes", "--nodes", "3")
	s.must("launch")
	s.checkMembers(3)
	nodes := s.balancers()
	s.wantIn(s.shell(nodes[2].ID, "cat /etc/doproxy/token"), dosim.DefaultToken)

	s.shell(nodes[1].ID, "systemctl stop doproxy-etcd && rm -r /var/lib/doproxy-etcd/data")
	s.shell(nodes[2].ID, "systemctl stop doproxy-etcd")
	s.wantIn(s.must("launch"), "adding a member on "+nodes[1].Name) // without --yes, so it is no recovery
	s.checkMembers(3)

	s.powerOff(nodes[0])
	s.shell(nodes[1].ID, "systemctl stop doproxy-etcd && truncate -s 100 /var/lib/doproxy-etcd/data/member/snap/db && "+
		"systemctl start doproxy-etcd")
	s.wantIn(s.shell(nodes[2].ID, "! doproxy cluster recover"), "doproxy launch --name doproxy")
	s.wantIn(s.confirmed(s.guide(etcdQuorum)), "the store continues from "+nodes[2].Name)
	s.checkMembers(3)
	s.awaitHTTPS(s.address, s.ca.roots)
	s.scaleWithGrpcurl()

	s.restoreAutomaticBackup()
	s.checkMembers(3)
	s.awaitHTTPS(s.address, s.ca.roots)
	s.deleteCluster(before)
}

// etcdSite is a user who follows docs/etcd.md.
type etcdSite struct {
	launchedSite

	pools string // the text of pools.yml
}

func newEtcdSite(t *testing.T) *etcdSite {
	t.Helper()
	program(t, "grpcurl")
	s := &etcdSite{launchedSite{laptop: newLaptop(t)}, simulatorAddress + documented(t, "docs/pools.md", userDataBlock)}
	s.write("pools.yml", s.pools)
	return s
}

// guide returns a block of the page, with the cluster's address.
func (s *etcdSite) guide(b pageBlock) string {
	s.t.Helper()
	return b.printed(s.t, standIns{reservedIP: s.address})
}

// confirmed runs a script on the laptop with a terminal, and answers its question with yes.
func (s *etcdSite) confirmed(script string) string {
	s.t.Helper()
	user := *s.laptop
	user.stdin = typedAhead(s.t, "y\n")
	return user.typed(script)
}

// asRoot runs a script in root's home directory on a droplet, with a terminal on which keys are typed.
func (s *etcdSite) asRoot(d dosim.DropletView, script, keys string) string {
	s.t.Helper()
	cmd := s.cloud.Machine(d.ID).Command(s.t.Context(), "sh", "-ec", inRootsHome+script)
	cmd.Stdin = typedAhead(s.t, keys)
	out, err := capture(cmd)
	if err != nil {
		s.t.Fatal(err)
	}
	return out
}

const inRootsHome = "export HOME=/root USER=root; cd\n"

func (s *etcdSite) launch(flags ...string) {
	s.confirmed(strings.TrimSpace(s.guide(etcdLaunch)) + " " + strings.Join(flags, " "))
	s.address = s.account()["addresses"][0]
}

func (s *etcdSite) enableHTTPS() {
	s.ca = startHubCA(s.t, s.hub, s.address, 90*24*time.Hour)
	for _, d := range s.balancers() {
		s.ca.resolveFor(s.cloud.Machine(d.ID))
	}
	s.hub.AddFile("/etc/resolv.conf", "nameserver "+machine.HubAddress.String()+"\n")
	s.addHTTPS(s.pools, s.ca)
	s.awaitHTTPS(s.address, s.ca.roots)
}

func (s *etcdSite) scaleWithGrpcurl() {
	s.typed(s.guide(etcdScale))
	eventually(s.t, "the third droplet serves", func() error {
		_, err := capture(s.hub.Command(s.t.Context(), "sh", "-c",
			`curl -skL --max-time 3 --resolve $0:80:$1 --resolve $0:443:$1 http://$0/ | grep web-2`, site, s.address))
		return err
	})
}

// awaitShell repeats a script on a droplet until it succeeds.
func (s *etcdSite) awaitShell(droplet int, script string) {
	s.t.Helper()
	eventually(s.t, script, func() error {
		_, err := capture(s.cloud.Machine(droplet).Command(s.t.Context(), "sh", "-ec", script))
		if err != nil {
			time.Sleep(time.Second) // the programs take CPU time to start
		}
		return err
	})
}

// undisturbed is underLoad for a change that must not move the address, so that no failed request is excused.
func (s *etcdSite) undisturbed(name string, change func()) {
	s.t.Helper()
	before := len(s.cloud.Assigns())
	s.underLoad(name, change)
	if moves := s.cloud.Assigns()[before:]; len(moves) > 0 {
		s.t.Errorf("%s: got the moves %+v of the reserved IP, want none", name, moves)
	}
}

// checkConfinement checks who can use a member, and that Debian's package leaves it alone.
func (s *etcdSite) checkConfinement(d dosim.DropletView) {
	const curl = "cd /etc/doproxy-etcd; curl -s --http1.1 -o /dev/null -w '%{http_code}' --max-time 5 --cacert ca.crt "
	for _, port := range []string{":2379", ":2380"} {
		url := "https://" + d.Address + port + "/version"
		s.wantIn(s.shell(d.ID, curl+"--cert client.crt --key client.key "+url), "200")
		s.wantIn(s.shell(d.ID, curl+url+" || true"), "000")
	}
	listeners := strings.Fields(s.shell(d.ID, `ss -Htlnp | awk '/"etcd"/ {print $4}' | sort`))
	if diff := cmp.Diff([]string{"127.0.0.1:2379", d.Address + ":2379", d.Address + ":2380"}, listeners); diff != "" {
		s.t.Errorf("etcd's listeners (-want +got):\n%s", diff)
	}
	s.wantIn(s.shell(d.ID, "cd /etc/doproxy-etcd; stat -c '%n %U:%G %a' *.key"),
		"ca.key root:doproxy 640\nclient.key root:doproxy 640\nmember.key root:etcd 640\n")

	before := s.shell(d.ID, "pgrep -x etcd")
	s.awaitShell(d.ID, "apt-get install -y --reinstall etcd-server")
	if after := s.shell(d.ID, "pgrep -x etcd"); after != before {
		s.t.Errorf("after a reinstallation, got the etcd processes %q, want %q", after, before)
	}
}

// giveAllRoles makes a machine the leader of doproxy and of etcd, and the holder of the reserved IP.
func (s *etcdSite) giveAllRoles(d dosim.DropletView) {
	for range 20 {
		status, _ := s.statusAt(s.balancers())
		if status.Leader == "nodes/"+d.Name {
			break
		}
		s.must("node", "restart", "--yes", strings.TrimPrefix(status.Leader, "nodes/"))
	}
	if s.holder(s.address) != d.ID {
		s.awaitShell(d.ID, "doproxy failover "+s.address+" --to "+d.Name)
		time.Sleep(rerouteTime)
	}
	s.awaitShell(d.ID, `etcdctl --endpoints $(etcdctl member list | cut -d, -f5 | tr -d ' ' | paste -sd,) \
		move-leader $(etcdctl member list | grep `+d.Name+` | cut -d, -f1)`)
	s.wantIn(s.shell(d.ID, "etcdctl get /doproxy/default/election/leader"), d.Name)
}

// checkMembers checks that the load balancers, etcd's members and each agent's endpoints are the same, and that all of them work.
func (s *etcdSite) checkMembers(count int) {
	s.t.Helper()
	var want []string
	for _, d := range s.balancers() {
		want = append(want, "https://"+d.Address+":2379")
	}
	if slices.Sort(want); len(want) != count {
		s.t.Fatalf("got the load balancers %v, want %d", want, count)
	}

	for _, d := range s.balancers() {
		s.awaitShell(d.ID, "etcdctl endpoint health --cluster; curl -sf http://127.0.0.1:7476/readyz")
		const learned = "/var/lib/doproxy/etcd-endpoints"
		s.awaitShell(d.ID, "echo "+strings.Join(want, " ")+" | tr ' ' '\\n' | diff - "+learned)
		got := regexp.MustCompile(`https://[0-9.]+:2379`).FindAllString(s.shell(d.ID, "etcdctl member list"), -1)
		if slices.Sort(got); !slices.Equal(got, want) {
			s.t.Errorf("%s: got the members %v, want %v", d.Name, got, want)
		}
	}

	eventually(s.t, "the status lists the load balancers", func() error {
		if status, _ := s.statusAt(s.balancers()); len(status.Nodes) != count {
			return fmt.Errorf("got %d nodes, want %d", len(status.Nodes), count)
		}
		return nil
	})
}

// rebootInTurn reboots the holder without a drain, so that its agent needs etcd during the shutdown. That is the fourth failover, and
// ingress.hold_down would delay a fifth, so the others are drained as the manual says.
func (s *etcdSite) rebootInTurn() {
	holder := s.holder(s.address)
	s.underLoad("reboot the holder", func() { s.reboot(holder) })

	for _, d := range slices.DeleteFunc(s.balancers(), func(d dosim.DropletView) bool { return d.ID == holder }) {
		s.underLoad("reboot "+d.Name, func() {
			s.must("node", "drain", d.Name)
			s.reboot(d.ID)
			s.must("node", "undrain", d.Name)
		})
	}
}

func (s *etcdSite) reboot(droplet int) {
	if err := s.cloud.Machine(droplet).Reboot(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
	s.checkMembers(3)
}

func (s *etcdSite) powerOff(d dosim.DropletView) {
	if _, _, err := s.cloud.API.DropletActions.PowerOff(s.t.Context(), d.ID); err != nil {
		s.t.Fatal(err)
	}
	eventually(s.t, d.Name+" is off", func() error {
		now, err := s.cloud.Admin.Droplet(s.t.Context(), d.ID)
		if now.Status != "off" {
			return errors.Join(errors.New("it is "+now.Status), err)
		}
		return nil
	})
}

// restoreAutomaticBackup destroys all load balancers, and recovers on a workstation that has only the recovery key.
func (s *etcdSite) restoreAutomaticBackup() {
	s3test.Start(s.t, s.hub.Command, hubS3)
	for name, value := range s3test.Env {
		s.env = append(s.env, name+"="+value)
	}
	key := filepath.Join(s.home, "shop.key")
	s.must("backup", "enable", hubFolder, "--recovery-key", key)
	eventually(s.t, "there is a backup", func() error {
		_, err := capture(s.command(s.t.Context(), "backup", "download", hubFolder, "--recovery-key", key, "-f", "-"))
		return err
	})

	for _, d := range s.balancers() {
		s.destroy(d.ID)
	}
	s.home = s.t.TempDir()
	s.must("launch", "--yes", "--backup", hubFolder, "--recovery-key", key)
}

func (s *etcdSite) deleteCluster(before map[string][]string) {
	s.must("cluster", "delete", "doproxy", "--yes")
	if diff := cmp.Diff(before, s.account()); diff != "" {
		rerun.Forbid(s.t, rerun.ViolatedInvariant)
		s.t.Errorf("the account (-before the launch +after the deletion):\n%s", diff)
	}
}
