package e2e

import (
	"bufio"
	"errors"
	"html"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/testutil/rerun"
)

// TestAccessOnMachines invites a colleague, recovers access with the token alone, and revokes the colleague. Its app droplets are Debian
// machines, because the simulator's other images have no SSH.
//
//test:schedule alone (one lost request fails it)
//test:tier release
//test:part machines
func TestAccessOnMachines(t *testing.T) {
	t.Parallel()
	s := &launchedSite{laptop: newLaptop(t)}
	before := s.account()
	s.must("launch", "--yes", s.write("web.yml", simulatorAddress+`pools:
  - name: web
    min: 2
    template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64, user_data: "#cloud-config\npackages: [nginx]\n"}
`))
	alice := s.inviteAlice()
	s.recoverAccess()
	s.checkAccess(alice)
	s.must("launch", "--undo", "--yes")
	if after := s.account(); !reflect.DeepEqual(after, before) {
		t.Errorf("after an undo the account has %v, before a launch it had %v", after, before)
	}
}

// other returns a laptop that knows nothing about the cluster.
func (l *laptop) other() *laptop {
	return &laptop{t: l.t, hub: l.hub, cloud: l.cloud, home: filepath.Join(l.t.TempDir(), "my home")}
}

// background starts a command and returns its first line of output.
func (l *laptop) background(args ...string) (*exec.Cmd, string) {
	l.t.Helper()
	cmd := l.command(l.t.Context(), args...)
	cmd.Stderr = l.t.Output()
	out, err := cmd.StdoutPipe()
	if err != nil || cmd.Start() != nil {
		l.t.Fatal("cannot start", args, err)
	}
	l.t.Cleanup(func() { cmd.Wait() })
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		l.t.Fatal(args, err)
	}
	return cmd, strings.TrimSpace(line)
}

// fails runs a command that must exit with a code.
func (l *laptop) fails(code int, args ...string) {
	l.t.Helper()
	_, _, err := l.until("", 0, args...)
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != code {
		l.t.Errorf("doproxy %v: %v, want exit code %d", args, err, code)
	}
}

func (l *laptop) checkLogins(names ...string) {
	l.t.Helper()
	for _, name := range names {
		if out := l.must("ssh", name, "uname", "-n"); out != name+"\n" {
			l.t.Errorf("ssh %s printed %q", name, out)
		}
	}
}

// inviteAlice gives another laptop access with one command on each side.
func (l *laptop) inviteAlice() *laptop {
	alice := l.other()
	inviting, line := l.background("access", "invite", "alice", "--role", "admin", "--ssh")
	alice.must(strings.Fields(line)[1:]...)
	if err := inviting.Wait(); err != nil {
		l.t.Fatal(err)
	}
	l.other().fails(8, strings.Fields(line)[1:]...)
	alice.checkLogins("doproxy-lb-1", "web-0")
	alice.fails(42, "ssh", "web-1", "--", "exit", "42")
	alice.fails(3, "ssh", "web-9")
	alice.must("launch", "--yes", alice.write("cluster.yml", simulatorAddress))
	if me := alice.must("whoami"); !strings.Contains(me, "certificate:alice") {
		l.t.Errorf("after launch, alice has a certificate that `access revoke alice` does not cover: %s", me)
	}
	return alice
}

func (l *laptop) inviteViewer() *laptop {
	bob := l.other()
	_, line := l.background("access", "invite", "bob", "--role", "viewer")
	bob.must(strings.Fields(line)[1:]...)
	return bob
}

// checkContext checks that one command teaches an outdated context the current load balancers.
func (l *laptop) checkContext() {
	l.must("status")
	out := l.must("context", "show")
	for _, d := range l.balancers() {
		droplet, _ := l.cloud.Await(d.ID)
		if address, _ := droplet.PublicIPv4(); !strings.Contains(out, address+":7475") {
			l.t.Errorf("the context lacks %s", address)
		}
	}
}

// checkAccess checks that alice's access extends to new machines, until it is revoked.
func (s *launchedSite) checkAccess(alice *laptop) {
	alice.checkContext()
	newest := s.balancers()[2]
	alice.scaleOnPage()
	s.must("scale", "web=3")
	alice.checkLogins(newest.Name, "web-2")

	s.must("access", "revoke", "alice")
	alice.fails(8, "status")
	key := strings.Fields(s.hub.Run("ssh-keygen", "-y", "-f", filepath.Join(alice.home, ".config/doproxy/clusters/doproxy/id_ed25519")))[1]
	for _, name := range []string{newest.Name, "web-0", "web-2"} {
		s.fails(1, "ssh", name, "grep", "-F", key, ".ssh/authorized_keys")
	}
	if keys := s.account()["keys"]; strings.Contains(strings.Join(keys, " "), "alice") {
		s.t.Errorf("the account has the keys %v", keys)
	}
}

// scaleOnPage uses the web UI as a browser without scripts would.
func (l *laptop) scaleOnPage() {
	serving, link := l.background("page")
	jar := filepath.Join(l.home, "cookies")
	browse := func(args ...string) string {
		return l.hub.Run("curl", append([]string{"-sSL", "-b", jar, "-c", jar}, args...)...)
	}
	login, code, _ := strings.Cut(link, "?")
	home := browse("-o", "/dev/null", "-w", "%{url_effective}", "-d", code, login)
	if out := browse("-d", code, login); !strings.Contains(out, "Login failed") {
		rerun.Forbid(l.t, rerun.ViolatedInvariant)
		l.t.Error("the link works twice")
	}
	change := home + "change/scale?name=pools/web&size=3"
	request := regexp.MustCompile(`name="request" value="([^"]+)"`).FindStringSubmatch(browse("-f", change))
	if request == nil || !strings.Contains(browse("-f", home+"pools/web"), "web-1") {
		l.t.Fatal("the web UI does not show the pool")
	}
	browse("-f", "--data-urlencode", "request="+html.UnescapeString(request[1]), change)
	if out := l.must("pools", "get", "web", "-o", "yaml"); !strings.Contains(out, "desired: 3") {
		l.t.Error("the web UI did not scale the pool")
	}
	l.signal(serving.Process.Pid, syscall.SIGINT)
	if err := serving.Wait(); err != nil {
		l.t.Errorf("page: %v", err)
	}
}

// recoverAccess gets back in with the DigitalOcean token alone.
func (s *launchedSite) recoverAccess() {
	s.must("apply", "-f", s.write("soon.yml", "load_balancers: {replace_after: 30s}\n"))
	fresh := s.other()
	fresh.must("access", "recover", "--yes", "--config", s.write("simulator.yml", simulatorAddress))
	s.awaitFull(3, false, func(d dosim.DropletView) bool { return d.Status != "active" })
	fresh.must("token", "list")
	fresh.checkLogins(s.balancers()[2].Name)
}
