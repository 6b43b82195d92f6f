package e2e

import (
	"bufio"
	"debug/elf"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/testutil/poll"
	"github.com/doproxy/doproxy/internal/testutil/released"
	"github.com/doproxy/doproxy/internal/testutil/rerun"
)

// upgrading is a cluster of machines, and the laptop that upgrades it.
type upgrading struct {
	*laptop

	cluster *packaged
	flags   []string
	env     []string
}

func fileText(t testing.TB, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func launchForUpgrade(t *testing.T, flags ...string) *upgrading {
	t.Helper()
	l := newLaptop(t)
	l.must(append([]string{"launch", "--yes", l.write("web.yml", simulatorAddress+documented(t, "docs/pools.md", userDataBlock))}, flags...)...)
	u := &upgrading{laptop: l, cluster: &packaged{T: t, cloud: l.cloud, address: l.account()["addresses"][0]}}
	u.findMachines()
	return u
}

func (u *upgrading) findMachines() {
	u.cluster.machines = nil
	for _, d := range u.balancers() {
		_, m := u.cloud.Await(d.ID)
		u.cluster.machines = append(u.cluster.machines, m)
	}
}

// underLoad sends requests until the returned function is called, and fails the test if one fails.
func (u *upgrading) underLoad() func() {
	stop := u.cluster.load(u.cluster.address)
	return func() {
		answered, failures := stop()
		u.t.Logf("%d requests succeeded, %d failed", answered, len(failures))
		if answered == 0 || len(failures) > 0 {
			rerun.Forbid(u.t, rerun.FailedRequest)
			u.t.Errorf("requests failed: %q", failures[:min(len(failures), 10)])
		}
	}
}

// variant writes a copy of this version that differs by a suffix.
func (u *upgrading) variant(suffix string) string {
	return u.write(suffix, fileText(u.t, program(u.t, "doproxy"))+suffix)
}

// upgrade runs the command, calls onLine for each line of its output, and checks its exit code and output.
func (u *upgrading) upgrade(exit int, want string, onLine func(string), args ...string) {
	u.t.Helper()
	cmd := u.command(u.t.Context(), append(append([]string{"upgrade", "--min-healthy=1s"}, u.flags...), args...)...)
	out, err := cmd.StdoutPipe()
	cmd.Stderr, cmd.Env = cmd.Stdout, append(cmd.Env, u.env...)
	if err := errors.Join(err, cmd.Start()); err != nil {
		u.t.Error(err)
		return
	}
	begin, isFound := time.Now(), false
	for lines := bufio.NewScanner(out); lines.Scan(); {
		u.t.Logf("%5.1fs %s", time.Since(begin).Seconds(), lines.Text())
		if isFound = isFound || strings.Contains(lines.Text(), want); onLine != nil {
			onLine(lines.Text())
		}
	}
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != exit || !isFound {
		u.t.Errorf("upgrade %v: want exit %d and %q, got %v", args, exit, want, err)
	}
}

// checkRunning fails unless every node has installed a binary and runs it. It returns the agents' process IDs.
func (u *upgrading) checkRunning(binary string) (pids string) {
	u.t.Helper()
	sum := strings.Fields(hostRun(u.t, "sha256sum", binary))[0]
	for _, m := range u.cluster.machines {
		pid := state(m, "doproxy", "MainPID")
		if sums := m.Run("sha256sum", "/usr/bin/doproxy", "/proc/"+pid+"/exe"); strings.Count(sums, sum) != 2 {
			u.t.Fatalf("%s does not run %s:\n%s", m.Name, binary, sums)
		}
		pids += pid + " "
	}
	return pids
}

func (u *upgrading) leader() (leader *machinetest.Machine) {
	eventually(u.t, "there is a leader", func() error {
		for _, m := range u.cluster.machines {
			status, _ := m.Command(u.t.Context(), "doproxy", "status", "-o", "json").Output()
			if leader = m; strings.Contains(string(status), `"leader": "nodes/`+m.Run("hostname")+`"`) {
				return nil
			}
		}
		return errors.New("no node leads")
	})
	return leader
}

// killLeaderAt kills the leader's agent once for each distinct line that matches a pattern.
func (u *upgrading) killLeaderAt(pattern string) func(string) {
	step, seen := regexp.MustCompile(pattern), map[string]bool{}
	return func(line string) {
		if step.MatchString(line) && !seen[line] {
			seen[line] = true
			m := u.leader()
			u.t.Logf("killed the leader %s: %v", m.Name, m.Command(u.t.Context(), "systemctl", "kill", "--signal=KILL", "doproxy").Run())
		}
	}
}

// breakOnLeader keeps the variant "broken" from starting on the node that is upgraded last.
func (u *upgrading) breakOnLeader() {
	u.leader().Run("sh", "-c", `mkdir -p /etc/systemd/system/doproxy.service.d
cat >/etc/systemd/system/doproxy.service.d/broken.conf <<'END'
[Service]
ExecStartPre=/bin/sh -c '! tail -c 6 /usr/bin/doproxy | grep -q broken'
END
systemctl daemon-reload`)
}

func (u *upgrading) rotateToken(token string) (string, error) {
	cmd := u.command(u.t.Context(), "cluster", "rotate-token")
	cmd.Stdin = strings.NewReader(token)
	out, err := cmd.CombinedOutput()
	u.t.Logf("%s", out)
	return string(out), err
}

// checkRejectedDowngrade tries a version that cannot parse a key of doproxy.yml.
func (u *upgrading) checkRejectedDowngrade(previous string) {
	m := u.cluster.machines[0]
	m.Run("sed", "-i", "$a key_of_a_later_version: true", "/etc/doproxy/doproxy.yml")
	u.upgrade(1, "unknown key", nil, previous, "--node", m.Run("hostname"))
	m.Run("sed", "-i", "$d", "/etc/doproxy/doproxy.yml")
}

// TestUpgradeCommand upgrades a launched cluster from the last release under load. A broken version is rolled back, and a good one is
// installed although the command and the leader are killed.
//
//test:schedule alone (one lost request fails it)
//test:tier release
//test:part upgrades
func TestUpgradeCommand(t *testing.T) {
	t.Parallel()
	previous, current := program(t, released.Newest().Program("doproxy")), program(t, "doproxy")
	u := launchForUpgrade(t, "--program", previous)
	u.installWithBundle()
	defer u.underLoad()()
	foreign := []byte(fileText(t, current))
	foreign[18] ^= byte(elf.EM_X86_64 ^ elf.EM_AARCH64) // e_machine
	u.upgrade(1, "but the node is", nil, u.write("foreign", string(foreign)))
	u.upgrade(0, "would be upgraded", nil, "--dry-run")
	u.checkRunning(previous)

	u.breakOnLeader()
	u.upgrade(1, "the upgrade was rolled back", nil, u.variant("broken"), "--node-timeout=25s")
	u.checkRunning(previous)

	u.interrupt("restarting the agent", "upgrade", "--min-healthy=1s")
	u.upgrade(0, "now runs", u.killLeaderAt("lb-1: checked"))
	pids := u.checkRunning(current)
	u.upgrade(0, "already runs", nil)
	if _, err := u.rotateToken(dosim.DefaultToken); err != nil {
		t.Error(err)
	}
	if u.checkRunning(current) != pids {
		t.Error("a repeated upgrade or the token rotation restarted an agent")
	}
	if got := u.cluster.machines[0].Run("stat", "-c", "%U %a", "/var/lib/doproxy-upgrade", "/usr/bin/doproxy"); got != "root 700\nroot 755" {
		t.Errorf("owners and modes of the staging directory and the binary: %s", got)
	}
	u.logCalls("launch and upgrade")
	u.checkRejectedDowngrade(previous)
	if u.checkRunning(current) != pids {
		t.Error("a rejected downgrade restarted an agent")
	}

	// The older cluster opts in to replacement, and its first planned removal raises no alarm.
	u.must("apply", "-f", u.write("count.yml", "load_balancers: {count: 2}\n"))
	_, removal, _ := strings.Cut(u.must("events"), "removing load balancer")
	if len(u.balancers()) != 2 || removal == "" || strings.Contains(removal, "node.silent") {
		t.Error("the removal is incomplete, or was reported as a failure")
	}
}

//test:schedule alone (one lost request fails it)
//test:tier release
//test:part upgrades
func TestUpgradeCommandFaults(t *testing.T) {
	previous := program(t, released.Newest().Program("doproxy"))
	u := launchForUpgrade(t, "--program", previous)
	defer u.underLoad()()
	u.breakOnLeader()
	u.upgrade(1, "the upgrade was rolled back", nil, u.variant("broken"), "--node-timeout=25s")
	u.checkRunning(previous)

	u.upgrade(0, "now runs", u.killLeaderAt("lb-1: (checking|uploading|checked|runs)|: (restarting|healthy)|stay healthy"), "--min-healthy=5s")
	next := u.variant("next")
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() { u.upgrade(0, " runs", nil, next) })
	}
	wg.Wait()
	u.checkRunning(next)

	u.upgrade(0, "now runs", nil, previous)
	u.upgrade(0, "already runs", nil, previous)
	u.checkRunning(previous)
}

// TestUpgradeCommandWithReplacement checks that a replacement gets the current binary and token, and can be upgraded.
//
//test:schedule alone (one lost request fails it)
//test:tier release
//test:part upgrades
func TestUpgradeCommandWithReplacement(t *testing.T) {
	u := launchForUpgrade(t)
	defer u.underLoad()()
	u.upgrade(0, "now runs", nil, u.variant("next"))
	if _, err := u.rotateToken(dosim.DefaultToken); err != nil {
		t.Fatal(err)
	}
	holder := u.holder(u.cluster.address)
	u.destroy(slices.DeleteFunc(u.balancers(), func(d godo.Droplet) bool { return d.ID == holder })[0].ID)
	sparing := poll.Pace{Interval: 2 * time.Second, Timeout: patience} // the test now shares the token's rate limit with the cluster
	sparing.Until(t, "the replacement is created", func() bool { return len(u.balancers()) >= 3 })
	u.upgrade(0, "doproxy-lb-4 already runs", nil, u.variant("next"), "--dry-run")
	u.findMachines()
	for _, m := range u.cluster.machines {
		if m.Run("hostname") == "doproxy-lb-4" && m.Run("cat", "/etc/doproxy/token") != dosim.DefaultToken {
			t.Error("the replacement was given the old token")
		}
	}
	u.upgrade(0, "doproxy-lb-4 now runs", nil)
	u.checkRunning(program(t, "doproxy"))
}

// TestUpgradeCommandWithPackage upgrades a cluster made by setup, which has no remote API.
//
//test:schedule alone (one lost request fails it)
//test:tier release
//test:part upgrades
func TestUpgradeCommandWithPackage(t *testing.T) {
	hub, deb := startHub(t), debianPackage(t)
	l := &laptop{t: t, hub: hub, home: t.TempDir(), cloud: hub.StartCloud(dosim.Options{DropletPort: 80})}
	u := &upgrading{laptop: l, cluster: &packaged{T: t, cloud: l.cloud}}
	u.cluster.setUp(deb)
	first, key := u.cluster.machines[0], filepath.Join(l.home, "key")
	hostRun(t, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
	for _, m := range u.cluster.machines {
		u.cluster.command(m, fileText(t, key+".pub"), "sh", "-c", "mkdir -p /root/.ssh && cat >>/root/.ssh/authorized_keys")
		m.Run("chage", "--lastday", "-1", "root") // a droplet created without a key has an expired password
	}
	// ssh ignores HOME, so a wrapper supplies the user's known_hosts.
	wrapper := l.write("ssh", fmt.Sprintf("#!/bin/sh\nexec /usr/bin/ssh -oUserKnownHostsFile=%s \"$@\"\n", l.write("known_hosts", "")))
	hostRun(t, "chmod", "+x", wrapper)
	address := regexp.MustCompile(`"public_ipv4": "(.*?)"`).FindStringSubmatch(first.Run("doproxy", "status", "-o", "json"))[1]
	u.env, u.flags = []string{"PATH=" + l.home + ":" + os.Getenv("PATH")}, []string{"--via", address, "--ssh-identity", key}
	defer u.underLoad()()
	u.upgrade(cli.ExitUnavailable, "Host key verification failed", nil, deb)
	l.write("known_hosts", address+" "+first.Run("cat", "/etc/ssh/ssh_host_ed25519_key.pub")+"\n")

	repack := func(suffix, edit string) string {
		tree := filepath.Join(l.home, suffix+".tree")
		hostRun(t, "dpkg-deb", "--raw-extract", deb, tree)
		hostRun(t, "cp", u.variant(suffix), tree+"/usr/bin/doproxy")
		hostRun(t, "sed", "-i", "s/^Version: .*/&+"+suffix+"/;"+edit, tree+"/DEBIAN/control")
		hostRun(t, "dpkg-deb", "--root-owner-group", "-Zgzip", "-z1", "--build", tree)
		return tree + ".deb"
	}
	u.upgrade(1, "installed as a package", nil, u.variant("plain"))
	u.upgrade(1, "the package is corrupt", nil, l.write("cut.deb", fileText(t, deb)[:1<<20]))
	u.upgrade(1, "built for s390x", nil, repack("foreign", "s/^Architecture: .*/Architecture: s390x/"))
	u.breakOnLeader()
	u.upgrade(1, "the upgrade was rolled back", nil, repack("broken", ""), "--node-timeout=25s")
	for _, m := range u.cluster.machines {
		m.Run("sh", "-c", "cd / && grep usr/bin/doproxy /var/lib/dpkg/info/doproxy.md5sums | md5sum --check")
	}
	next := repack("next", "")
	u.upgrade(0, "now runs", nil, next)
	pids := u.checkRunning(u.variant("next"))
	u.upgrade(0, "already runs", nil, next)
	if u.checkRunning(u.variant("next")) != pids {
		t.Error("a repeated upgrade restarted an agent")
	}
	for _, m := range u.cluster.machines {
		if version := m.Run("dpkg-query", "--show", "doproxy"); !strings.HasSuffix(version, "+next") {
			t.Errorf("%s has the package %s", m.Name, version)
		}
		u.cluster.checkUnits(m)
	}
}

// TestUpgradeFiles checks that a bad file is rejected before any node is contacted.
func TestUpgradeFiles(t *testing.T) {
	t.Parallel()
	l := &laptop{t: t, home: t.TempDir()}
	binary, archive := fileText(t, program(t, "doproxy")), strings.TrimSuffix(debianPackage(t), ".deb")+".tar.gz"
	flipped := []byte(fileText(t, archive))
	flipped[len(flipped)/2] ^= 0xff
	l.write("SHA256SUMS", strings.Repeat("0", 64)+"  listed\n")
	for file, want := range map[string]string{
		l.write("empty", ""):                   "not a Linux binary",
		l.write("cut", binary[:len(binary)/2]): "truncated",
		l.write("flipped", string(flipped)):    "is corrupt",
		l.write("listed", binary):              "its SHA-256 is",
		program(t, "dosim"):                    "not a doproxy binary",
		archive:                                "absent.sock",
	} {
		cmd := exec.CommandContext(t.Context(), program(t, "doproxy"), "upgrade", file, "--server=unix://"+l.home+"/absent.sock")
		out, err := cmd.CombinedOutput()
		if err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: want %q, got %v: %s", file, want, err, out)
		}
	}
}
