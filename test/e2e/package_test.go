package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/internal/testutil/rerun"
)

// debianPackage returns the package that `make package` has built for this machine.
func debianPackage(t *testing.T) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(program(t, "package"), "*_"+runtime.GOARCH+".deb"))
	if err != nil || len(found) != 1 {
		t.Fatalf("%v, %v: run `make package` first (`make test` does)", found, err)
	}
	return found[0]
}

func hostRun(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// TestPackageContents: the package has what Debian asks of one.
func TestPackageContents(t *testing.T) {
	t.Parallel()
	need.Installed(t, "dpkg-deb")
	deb, dir := debianPackage(t), t.TempDir()
	hostRun(t, "dpkg-deb", "--raw-extract", deb, dir)
	modes := map[string]string{}
	for line := range strings.Lines(hostRun(t, "dpkg-deb", "--contents", deb)) {
		f := strings.Fields(line)
		modes[strings.TrimPrefix(f[5], ".")] = f[0]
		if f[1] != "root/root" {
			t.Errorf("%s belongs to %s", f[5], f[1])
		}
		if want := map[byte]string{'d': "drwxr-xr-x", '-': "-rw-r--r--"}[f[0][0]]; f[0] != want && !strings.Contains(f[5], "bin/") {
			t.Errorf("%s has the mode %s", f[5], f[0])
		}
	}
	for _, name := range []string{"/usr/bin/doproxy", "/usr/sbin/doproxy-node-setup"} {
		if modes[name] != "-rwxr-xr-x" {
			t.Errorf("%s has the mode %q", name, modes[name])
		}
	}
	for _, name := range []string{
		"/usr/lib/systemd/system/doproxy.service", "/usr/lib/systemd/system/doproxy-check.socket", "/usr/lib/systemd/system/doproxy-check@.service",
		"/usr/lib/systemd/system/doproxy-upgrade.service", "/usr/lib/sysusers.d/doproxy.conf", "/usr/share/man/man1/doproxy.1.gz",
		"/usr/share/man/man1/doproxy-node-restart.1.gz", "/usr/share/bash-completion/completions/doproxy",
		"/usr/share/zsh/vendor-completions/_doproxy", "/usr/share/fish/vendor_completions.d/doproxy.fish", "/usr/share/doc/doproxy/copyright",
		"/usr/share/doc/doproxy/changelog.gz", "/usr/share/doc/doproxy/examples/doproxy.yml", "/etc/doproxy/",
		"/usr/share/doproxy/schema/pools.json", "/usr/share/doproxy/schema/config.json",
		"/usr/share/doproxy/proto/doproxy/v1/pool_service.proto", "/usr/share/doproxy/proto/google/api/http.proto",
	} {
		if modes[name] == "" {
			t.Errorf("it lacks %s", name)
		}
	}
	check := exec.Command("md5sum", "--check", "--quiet", "DEBIAN/md5sums")
	check.Dir = dir
	if out, err := check.CombinedOutput(); err != nil {
		t.Errorf("the checksums are wrong: %v\n%s", err, out)
	}
	for _, script := range []string{"preinst", "postinst", "prerm", "postrm"} {
		hostRun(t, "sh", "-n", filepath.Join(dir, "DEBIAN", script))
	}
	if depends := hostRun(t, "dpkg-deb", "--field", deb, "Depends"); !strings.Contains(depends, "haproxy") {
		t.Errorf("it depends on %s", depends)
	}
	archive := strings.TrimSuffix(deb, ".deb") + ".tar.gz"
	if files := strings.Count(hostRun(t, "tar", "-tzf", archive), "\n"); files != len(modes) {
		t.Errorf("the archive has %d files, the package %d", files, len(modes))
	}
	sums := exec.Command("sha256sum", "--check", "--quiet", "SHA256SUMS")
	sums.Dir = filepath.Dir(deb)
	if out, err := sums.CombinedOutput(); err != nil {
		t.Errorf("SHA256SUMS: %v\n%s", err, out)
	}
}

// packaged is a cluster of machines that have the package.
type packaged struct {
	*testing.T
	cloud    *machinetest.Cloud
	machines []*machinetest.Machine
	address  string // the reserved IP
}

// ownPage is what HAProxy serves by its own configuration.
const ownPage = `
frontend own
  bind :80
  http-request return status 200 content-type text/plain string "own"
`

// install puts a package file on a machine and installs it as an operator does.
func (p *packaged) install(m *machinetest.Machine, deb string) {
	p.Helper()
	m.Copy(deb, "/root/doproxy.deb")
	m.Run("apt-get", "install", "-y", "--allow-downgrades", "--reinstall", "/root/doproxy.deb")
	p.checkUnits(m)
}

func (p *packaged) checkUnits(m *machinetest.Machine) {
	p.Helper()
	if failed := m.Run("systemctl", "list-units", "--failed", "--plain", "--no-legend"); failed != "" {
		p.Errorf("%s has failed units: %s\n%s", m.Name, failed, m.Run("journalctl", "--unit", "doproxy*", "--lines", "40", "--no-pager"))
	}
}

// state is a property of a unit.
func state(m *machinetest.Machine, unit, property string) string {
	return m.Run("systemctl", "show", "--property", property, "--value", unit)
}

// load asks an address again and again until stop is called, which returns how many requests were answered and what went wrong.
func (p *packaged) load(address string) (stop func() (int64, []string)) {
	ctx, cancel := context.WithCancel(p.Context())
	var wg sync.WaitGroup
	var answered atomic.Int64
	var mu sync.Mutex
	var failures []string
	for range 4 {
		wg.Go(func() {
			for ctx.Err() == nil {
				err := p.ask(address)
				if err == nil {
					answered.Add(1)
				} else if ctx.Err() == nil {
					mu.Lock()
					failures = append(failures, fmt.Sprint(time.Now().Format("15:04:05.000 "), err))
					mu.Unlock()
				}
				time.Sleep(2 * time.Millisecond)
			}
		})
	}
	return func() (int64, []string) {
		cancel()
		wg.Wait()
		return answered.Load(), failures
	}
}

// ask makes one request, on a connection of its own.
func (p *packaged) ask(address string) error {
	req, err := http.NewRequestWithContext(p.Context(), http.MethodGet, "http://"+address+"/", nil)
	if err != nil {
		return err
	}
	req.Close = true
	res, err := p.cloud.HTTP.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return errors.New(res.Status)
	}
	return nil
}

// upgraded fails until the agent of each machine runs the program that is installed.
func (p *packaged) upgraded(machines ...*machinetest.Machine) {
	p.Helper()
	for _, m := range machines {
		eventually(p.T, m.Name+" runs the installed program", func() error {
			if s := state(m, "doproxy-upgrade", "ActiveState"); s != "inactive" {
				return errors.New(m.Run("journalctl", "--no-pager", "-u", "doproxy-upgrade"))
			}
			if program := m.Run("readlink", "/proc/"+state(m, "doproxy", "MainPID")+"/exe"); program != "/usr/bin/doproxy" {
				return errors.New(program)
			}
			return nil
		})
	}
}

// TestPackageOnMachines: the package is installed on Debian 12 and 13, upgraded on all machines at once under load, removed and purged.
//
//test:schedule alone (its machines would starve the clusters of other tests)
//test:tier release
//test:part machines
func TestPackageOnMachines(t *testing.T) {
	t.Parallel()
	hub := startHub(t)
	p := &packaged{T: t, cloud: hub.StartCloud(dosim.Options{DropletPort: 80})}
	deb := debianPackage(t)
	next := nextVersion(t, deb)
	p.setUp(deb)

	stop := p.load(p.address)
	var wg sync.WaitGroup
	for _, m := range p.machines {
		wg.Go(func() { p.install(m, next) })
	}
	wg.Wait()
	p.upgraded(p.machines...)
	if answered, failures := stop(); answered < 100 || len(failures) > 0 {
		rerun.Forbid(t, rerun.FailedRequest)
		t.Errorf("during the upgrade %d requests were answered, and %d failed: %s", answered, len(failures), strings.Join(failures, "\n"))
	}
	p.checkTurns()

	last := p.machines[2]
	p.install(last, deb)
	p.upgraded(last) // to the former version
	last.Run("systemctl", "stop", "doproxy")
	p.install(last, next)
	if s := state(last, "doproxy", "ActiveState"); s != "inactive" {
		t.Errorf("the agent was stopped, and is %s after an upgrade", s)
	}
	p.install(p.machines[1], deb)
	eventually(t, "status says what the upgrade waits for", func() error {
		status := p.machines[0].Run("doproxy", "status")
		if !strings.Contains(status, "the restart is waiting: the agent on lb-3 is unresponsive") {
			return errors.New(status)
		}
		return nil
	})
	last.Run("systemctl", "start", "doproxy")
	p.upgraded(p.machines[1])
	last.Run("doproxy", "leave", "--yes")
	p.purge(last)
	p.purgeHAProxyFirst(last, deb)
	for _, m := range p.machines[:2] { // one of each release
		p.remove(m, next)
	}
	for _, m := range p.machines[:2] {
		p.purge(m) // it has not left the cluster
	}
}

// nextVersion makes a package of a later version with the same files.
func nextVersion(t *testing.T, deb string) string {
	t.Helper()
	dir := t.TempDir()
	tree, next := filepath.Join(dir, "tree"), filepath.Join(dir, "next.deb")
	hostRun(t, "dpkg-deb", "--raw-extract", deb, tree)
	control := filepath.Join(tree, "DEBIAN/control")
	hostRun(t, "sed", "-i", "s/^Version: .*/&+next/", control)
	hostRun(t, "dpkg-deb", "--root-owner-group", "-Zgzip", "-z1", "--build", tree, next)
	return next
}

// setUp makes a cluster of three machines: the first has Debian 12, the others Debian 13.
func (p *packaged) setUp(deb string) {
	p.Helper()
	ip, _, err := p.cloud.API.ReservedIPs.Create(p.Context(), &godo.ReservedIPCreateRequest{Region: "nyc3"})
	if err != nil {
		p.Fatal(err)
	}
	p.address = ip.IP
	images := []string{"debian-12-x64", "debian-13-x64", "debian-13-x64"}
	p.machines = make([]*machinetest.Machine, len(images))
	var wg sync.WaitGroup
	for i, image := range images {
		wg.Go(func() {
			_, m := p.cloud.Create(&godo.DropletCreateRequest{
				Name: "lb-" + strconv.Itoa(i+1), Region: "nyc3", Size: "s-1vcpu-1gb", Image: godo.DropletCreateImage{Slug: image},
			})
			p.machines[i] = m
			p.install(m, deb)
			if s := state(m, "doproxy", "ActiveState") + " " + state(m, "haproxy", "ActiveState"); s != "inactive active" {
				p.Errorf("after the installation, agent and HAProxy are %s", s)
			}
			m.Run("sh", "-c", "cat >>/etc/haproxy/haproxy.cfg <<'END'"+ownPage+"END")
		})
	}
	wg.Wait()
	if p.Failed() {
		p.FailNow()
	}
	first := p.machines[0]
	file := fmt.Sprintf(`digitalocean: {url: "%s/", allow_addresses: [198.18.0.0/15], metadata_url: "%s"}
ingress: {reserved_ips: [%s]}
pools:
  - name: web
    min: 2
    template: {region: nyc3, size: s-1vcpu-1gb, image: ubuntu-24-04-x64}
`, machine.CloudURL, machine.MetadataURL, ip.IP)
	if err := os.WriteFile(first.Path("/root/doproxy.yml"), []byte(file), 0o600); err != nil {
		p.Fatal(err)
	}
	p.command(first, dosim.DefaultToken, "doproxy", "setup", "--yes", "/root/doproxy.yml")
	for _, m := range p.machines[1:] {
		p.command(m, first.Run("doproxy", "cluster", "token"), "doproxy", "setup", "--yes", "--join")
	}
	eventually(p.T, "the reserved IP serves", func() error { return p.ask(p.address) })
	eventually(p.T, "the store can lose a member", func() error {
		if members := first.Run("doproxy", "cluster", "members"); !strings.Contains(members, "the store tolerates losing 1 of them") {
			return errors.New(members)
		}
		return nil
	})
}

// command runs a command of a machine with a secret on its standard input.
func (p *packaged) command(m *machinetest.Machine, secret, name string, args ...string) {
	p.Helper()
	cmd := m.Command(p.Context(), name, args...)
	cmd.Stdin = strings.NewReader(secret + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		p.Fatalf("%s: %v: %v\n%s", m.Name, args, err, out)
	}
}

// checkTurns fails if two agents were away at the same time.
func (p *packaged) checkTurns() {
	p.Helper()
	type absence struct{ from, to int }
	var all []absence
	for _, m := range p.machines {
		from, _ := strconv.Atoi(state(m, "doproxy", "ActiveExitTimestampMonotonic"))
		to, _ := strconv.Atoi(state(m, "doproxy", "ActiveEnterTimestampMonotonic"))
		if from == 0 || to < from {
			p.Errorf("the agent of %s has not restarted: it ended at %d and began at %d", m.Name, from, to)
		}
		for _, other := range all {
			if from < other.to && other.from < to {
				p.Errorf("two agents were away at once: %v and %v", other, absence{from, to})
			}
		}
		all = append(all, absence{from, to})
	}
}

// remove removes the package and installs it again, and does the same with HAProxy's as an upgrade does.
func (p *packaged) remove(m *machinetest.Machine, deb string) {
	p.Helper()
	stop := p.load(m.Addresses[0].String())
	m.Run("apt-get", "remove", "-y", "doproxy")
	p.checkUnits(m)
	m.Run("systemctl", "reload", "haproxy")
	p.install(m, deb)
	eventually(p.T, "the agent is back", func() error {
		if s := state(m, "doproxy", "ActiveState"); s != "active" {
			return errors.New(s)
		}
		return nil
	})
	m.Run("apt-get", "install", "-y", "--reinstall", "haproxy")
	p.checkLoad(m, stop)
}

// purge purges the package. HAProxy answers all the while, at last by its own configuration.
func (p *packaged) purge(m *machinetest.Machine) {
	p.Helper()
	address := m.Addresses[0].String()
	stop := p.load(address)
	m.Run("apt-get", "purge", "-y", "doproxy")
	eventually(p.T, "HAProxy's own page", func() error {
		if page := m.Run("curl", "-sS", "http://"+address+"/"); page != "own" {
			return errors.New(page)
		}
		return nil
	})
	p.checkLoad(m, stop)
	p.checkPurged(m)
	m.Run("systemctl", "restart", "haproxy")
	if page := m.Run("curl", "-sS", "http://"+address+"/"); page != "own" {
		p.Errorf("after a restart HAProxy gives %s", page)
	}
}

func (p *packaged) checkLoad(m *machinetest.Machine, stop func() (int64, []string)) {
	p.Helper()
	if answered, failures := stop(); answered < 20 || len(failures) > 0 {
		rerun.Forbid(p.T, rerun.FailedRequest)
		p.Errorf("%s answered %d requests, and not these %d: %s", m.Name, answered, len(failures), strings.Join(failures, "\n"))
	}
}

// checkPurged fails if anything of doproxy is left.
func (p *packaged) checkPurged(m *machinetest.Machine) {
	p.Helper()
	p.checkUnits(m)
	if left := m.Run("find", "/etc", "/usr", "/var", "/run", "-name", "*doproxy*"); left != "" {
		p.Errorf("%s still has\n%s", m.Name, left)
	}
	if out, err := m.Command(p.Context(), "grep", "doproxy", "/etc/passwd", "/etc/group").Output(); err == nil {
		p.Errorf("%s still has the user: %s", m.Name, out)
	}
}

// purgeHAProxyFirst: the packages can go in the other order too.
func (p *packaged) purgeHAProxyFirst(m *machinetest.Machine, deb string) {
	p.Helper()
	p.install(m, deb)
	m.Run("apt-get", "remove", "-y", "haproxy") // and with it doproxy
	m.Run("dpkg", "--purge", "haproxy")
	p.checkUnits(m)
	m.Run("dpkg", "--purge", "doproxy")
	p.checkPurged(m)
	if _, err := os.Stat(m.Path("/etc/haproxy")); err == nil {
		p.Error("/etc/haproxy is left")
	}
}
