package e2e

import (
	"errors"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/digitalocean/godo"
	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/remote/provision"
)

// TestAdminsRepairEtcdInTurn has two admins, whose workstations have different builds of doproxy, replace load balancers in turn.
//
//test:schedule alone (its machines would starve the clusters of other tests)
//test:tier release
//test:part etcd
func TestAdminsRepairEtcdInTurn(t *testing.T) {
	s := &etcdSite{launchedSite: launchedSite{laptop: newLaptop(t)}}
	owner := s.laptop
	defaults := "defaults: {ssh_keys: ['" + owner.addUnusedKey() + "']}\n" // so the owner's key is not among them
	defaults += "load_balancers: {disabled: true}\n"
	owner.must("launch", "--yes", "--region", "nyc3", "--store", "etcd", owner.write("cluster.yml", simulatorAddress+defaults))
	alice := owner.inviteWithSSH("alice")
	alice.binary = alice.write("doproxy", fileText(t, program(t, "doproxy"))+"another build")
	s.hub.Run("chmod", "+x", alice.binary)
	repair := []string{"launch", "--yes", alice.write("cluster.yml", simulatorAddress)}

	// Only alice can finish the machine that she has begun. It admits the owner, and runs the cluster's build.
	s.destroy(s.balancerNamed("doproxy-lb-2").ID)
	(&launchedSite{laptop: alice}).interrupt("doproxy-lb-2: installing HAProxy", repair...)
	s.wantIn(s.rejectedLaunch(), "another workstation began to set up doproxy-lb-2")
	alice.must(repair...)
	owner.checkLogins("doproxy-lb-2")
	s.checkSameProgram("doproxy-lb-1", "doproxy-lb-2")

	// One load balancer denies the owner. The fix works even after the quorum is lost.
	s.shell(s.balancerNamed("doproxy-lb-2").ID, "sed -i '/"+strings.ReplaceAll(owner.publicKey(), "/", `\/`)+"/d' /root/.ssh/authorized_keys")
	s.destroy(s.balancerNamed("doproxy-lb-3").ID)
	denial := s.rejectedLaunch()
	s.wantIn(denial, "invited admins: alice")
	s.destroy(s.balancerNamed("doproxy-lb-1").ID)
	fix := regexp.MustCompile("ask that admin to run `(.*)`").FindStringSubmatch(denial)
	if fix == nil {
		t.Fatalf("got %s\nwant a command for another admin", denial)
	}
	alice.typed(fix[1])

	s.wantIn(owner.must("launch", "--yes"), "the store continues from doproxy-lb-2")
	s.checkMembers(3)
	alice.checkLogins("doproxy-lb-1", "doproxy-lb-3")

	// A revoked key reaches no later machine.
	owner.must("access", "revoke", "alice")
	s.destroy(s.balancerNamed("doproxy-lb-3").ID)
	if out, _, err := alice.until("", 0, repair...); err == nil {
		t.Errorf("got %s\nwant a denial for the revoked admin", out)
	}
	owner.must("launch", "--yes")
	if got := s.shell(s.balancerNamed("doproxy-lb-3").ID, "cat /root/.ssh/authorized_keys"); strings.Contains(got, alice.publicKey()) {
		t.Errorf("got the keys %s\nwant none of alice", got)
	}
}

// addUnusedKey adds an SSH key to the account, and returns its fingerprint.
func (l *laptop) addUnusedKey() string {
	pair, err := provision.NewKeyPair()
	if err != nil {
		l.t.Fatal(err)
	}
	key, _, err := l.cloud.API.Keys.Create(l.t.Context(), &godo.KeyCreateRequest{Name: "unused", PublicKey: pair.Public})
	if err != nil {
		l.t.Fatal(err)
	}
	return key.Fingerprint
}

// inviteWithSSH returns the workstation of a new admin.
func (l *laptop) inviteWithSSH(name string) *laptop {
	admin := l.other()
	inviting, line := l.background("access", "invite", name, "--role", "admin", "--ssh")
	admin.must(strings.Fields(line)[1:]...)
	if err := inviting.Wait(); err != nil {
		l.t.Fatal(err)
	}
	return admin
}

// publicKey returns the Base64 part of the workstation's SSH key.
func (l *laptop) publicKey() string {
	return strings.Fields(l.hub.Run("ssh-keygen", "-y", "-f", l.home+"/.config/doproxy/clusters/doproxy/id_ed25519"))[1]
}

func (s *etcdSite) balancerNamed(name string) dosim.DropletView {
	s.t.Helper()
	all := s.balancers()
	i := slices.IndexFunc(all, func(d dosim.DropletView) bool { return d.Name == name })
	if i < 0 {
		s.t.Fatalf("got the load balancers %v, want %s among them", all, name)
	}
	return all[i]
}

// rejectedLaunch runs a launch that must fail without a change to the account, and returns its output.
func (s *etcdSite) rejectedLaunch() string {
	s.t.Helper()
	before := s.account()
	out, _, err := s.until("", 0, "launch", "--yes")
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 4 {
		s.t.Fatalf("launch: got %v, want the exit code 4", err)
	}
	if diff := cmp.Diff(before, s.account()); diff != "" {
		s.t.Errorf("the account (-before the launch +after it):\n%s", diff)
	}
	return out
}

func (s *etcdSite) checkSameProgram(survivor, replacement string) {
	s.t.Helper()
	const sum = "sha256sum /usr/bin/doproxy"
	if got, want := s.shell(s.balancerNamed(replacement).ID, sum), s.shell(s.balancerNamed(survivor).ID, sum); got != want {
		s.t.Errorf("%s: got the program %s, want %s", replacement, got, want)
	}
}
