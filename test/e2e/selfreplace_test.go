package e2e

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/testutil/rerun"
)

// rerouteTime is how long the simulator may take to change the machines' routes after it has moved an address.
const rerouteTime = 3 * time.Second

// launchedSite is a launched cluster that serves HTTPS.
type launchedSite struct {
	*laptop
	address string
	ca      *hubCA
}

// TestSelfReplacement destroys all three load balancers of a launched cluster, one after another and under load, without any action in
// between. During the last replacement the leader is killed at each step. It also checks that a context outlives the nodes.
//
//test:schedule alone (one lost request fails it)
//test:tier release
//test:part machines
func TestSelfReplacement(t *testing.T) {
	t.Parallel()
	s := &launchedSite{laptop: newLaptop(t)}
	before, file := s.account(), simulatorAddress+documented(t, "docs/pools.md", userDataBlock)
	s.must("launch", "--yes", s.write("web.yml", file))
	s.address = s.account()["addresses"][0]
	s.ca = startHubCA(t, s.hub, s.address, 90*24*time.Hour)
	first := s.balancers()
	for _, d := range first {
		s.ca.resolveFor(s.cloud.Machine(d.ID))
		s.shell(d.ID, "echo kept | install -D -m 640 -g doproxy /dev/stdin /etc/doproxy/user-data/web/app")
	}
	s.addHTTPS(file, s.ca) // a file without load_balancers
	s.awaitHTTPS(s.address, s.ca.roots)
	authority := s.shell(first[0].ID, "doproxy certs authority")
	offline := s.inviteViewer()
	s.logCalls("launch and apply")

	for i, d := range first {
		s.underLoad("destroy "+d.Name, func() {
			s.destroy(d.ID)
			s.awaitFull(3, i == 2, func(other dosim.DropletView) bool { return other.ID == d.ID })
		})
		s.logCalls("destroy " + d.Name)
	}
	s.awaitHTTPS(s.address, s.ca.roots)
	for _, d := range s.balancers() {
		s.shell(d.ID, "runuser -u doproxy grep kept /etc/doproxy/user-data/web/app && ! grep bootstrap /root/.ssh/authorized_keys")
		if s.shell(d.ID, "doproxy certs authority") != authority {
			t.Errorf("%s has another API CA", d.Name)
		}
	}
	if out := s.must("launch"); !strings.Contains(out, "Nothing to create") {
		t.Error("launch does not recognize the replacements")
	}
	s.must("apply", "-f", s.write("same.yml", "load_balancers: {count: 3}\n"))
	offline.checkContext()
	s.replaceUnpatched()
	s.changeAndStop()
	s.must("launch", "--undo", "--yes")
	if after := s.account(); !reflect.DeepEqual(after, before) {
		rerun.Forbid(t, rerun.ViolatedInvariant)
		t.Errorf("after an undo the account has %v, before a launch it had %v", after, before)
	}
}

// replaceUnpatched follows the advice of status for a node that needs a reboot. At first, the leader cannot read a certificate's key.
func (s *launchedSite) replaceUnpatched() {
	before := s.balancers()
	old := before[0]
	s.shell(old.ID, "touch /run/reboot-required")
	for _, d := range before {
		s.shell(d.ID, `set -e; cd /etc/haproxy
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=own.test -keyout own.key -out own.crt; chmod 644 own.crt
grep -q ^haproxy: /etc/doproxy/doproxy.yml || echo haproxy: >>/etc/doproxy/doproxy.yml
sed -i 's|^haproxy:.*|haproxy:\n  certificate: /etc/haproxy/own.crt|' /etc/doproxy/doproxy.yml`)
	}
	s.must("node", "restart", "--all", "--yes")
	s.awaitStatus("own.key: permission denied")
	s.awaitStatus(old.Name + " needs a reboot")
	for _, d := range before {
		s.shell(d.ID, "chgrp doproxy /etc/haproxy/own.key && chmod g+r /etc/haproxy/own.key")
	}
	s.underLoad("replace "+old.Name, func() { s.must("node", "replace", old.Name, "--yes") })
	after := s.balancers()
	if len(after) != 3 || after[0].ID == old.ID {
		s.t.Fatalf("after the replacement of %s: %+v", old.Name, after)
	}
	s.shell(after[2].ID, "test -s /etc/haproxy/own.key && test -e /var/lib/doproxy-updates/log && test ! -e /var/lib/doproxy-updates/failed")
}

func (s *launchedSite) awaitStatus(text string) {
	s.t.Helper()
	for deadline := time.Now().Add(5 * time.Minute); !strings.Contains(s.must("status"), text); time.Sleep(3 * time.Second) {
		if time.Now().After(deadline) {
			s.t.Fatalf("status does not say %q", text)
		}
	}
}

// logCalls logs the account's API calls since it was last called.
func (l *laptop) logCalls(what string) {
	calls, err := l.cloud.Admin.Calls(l.t.Context())
	if err := errors.Join(err, l.cloud.Admin.ResetCalls(l.t.Context())); err != nil {
		l.t.Fatal(err)
	}
	l.t.Logf("%s: %d API calls: %v", what, calls.Total, calls.Calls)
}

func (s *launchedSite) changeAndStop() {
	s.underLoad("change the size", func() {
		file := s.write("size.yml", "load_balancers: {size: s-2vcpu-4gb, replace_after: 30s}\n")
		var applying sync.WaitGroup
		applying.Go(func() {
			if _, _, err := s.until("", 0, "apply", "-f", file); err != nil {
				s.t.Errorf("apply: %v", err)
			}
		})
		defer applying.Wait()
		s.awaitFull(3, true, func(d dosim.DropletView) bool { return d.Size != "s-2vcpu-4gb" })
	})
	s.underLoad("stop an agent, then its HAProxy", func() {
		stopped := s.balancers()[1]
		s.shell(stopped.ID, "systemctl stop doproxy")
		time.Sleep(10 * time.Second)
		s.must("launch")
		if out := s.must("status"); len(s.balancers()) != 4 || !strings.Contains(out, "still accepts client connections") {
			s.t.Error("the node that still serves is not kept")
		}
		s.shell(stopped.ID, "systemctl stop haproxy")
		s.awaitFull(3, false, func(d dosim.DropletView) bool { return d.ID == stopped.ID })
	})
	s.underLoad("shrink to one", func() {
		if s.must("launch", "--nodes", "1", "--yes"); len(s.balancers()) != 1 {
			s.t.Error("launch did not wait")
		}
		s.must("status")
	})
}

// balancers returns the load balancers without using up the cluster's API rate limit.
func (s *launchedSite) balancers() []dosim.DropletView {
	return slices.DeleteFunc(s.cloud.Droplets(), func(d dosim.DropletView) bool { return !slices.Contains(d.Tags, "doproxy-lb:doproxy") })
}

// shell runs a command on a droplet, which has to succeed.
func (l *laptop) shell(droplet int, command string) string {
	l.t.Helper()
	out, err := l.cloud.Machine(droplet).Command(l.t.Context(), "sh", "-c", command).CombinedOutput()
	if err != nil {
		l.t.Fatalf("%s: %v: %s", command, err, out)
	}
	return string(out)
}

// nodeStatus is a part of `doproxy status -o json`.
type nodeStatus struct {
	Leader     string
	Nodes      []struct{}
	Conditions []struct{ Type, Message string }
}

// statusAt returns the status from the newest of the droplets that knows a leader, and that droplet.
func (s *launchedSite) statusAt(droplets []dosim.DropletView) (nodeStatus, int) {
	for _, d := range slices.Backward(droplets) {
		if m := s.cloud.Machine(d.ID); m != nil {
			var status nodeStatus
			out, _ := m.Command(s.t.Context(), "doproxy", "status", "-o", "json", "--timeout", "3s").Output()
			if json.Unmarshal(out, &status) == nil && status.Leader != "" {
				return status, d.ID
			}
		}
	}
	return nodeStatus{}, 0
}

// awaitFull waits until the cluster has count voters and no old droplet. With kills, each step that status shows kills the leader once.
func (s *launchedSite) awaitFull(count int, kills bool, isOld func(dosim.DropletView) bool) {
	s.t.Helper()
	seen, began := map[string]bool{}, time.Now()
	for progressed := began; time.Since(progressed) < 5*time.Minute; time.Sleep(time.Second) {
		droplets := s.balancers()
		if len(droplets) > count+1 {
			rerun.Forbid(s.t, rerun.ViolatedInvariant)
			s.t.Fatalf("there are %d load balancers", len(droplets))
		}
		status, at := s.statusAt(droplets)
		isFull := len(droplets) == count && len(status.Nodes) == count && !slices.ContainsFunc(droplets, isOld)
		for _, c := range status.Conditions {
			if !strings.HasPrefix(c.Type, "load_balancer.") {
				continue
			}
			isFull = false
			step, _, _ := strings.Cut(c.Message, " (")
			step, _, _ = strings.Cut(step, ", until")
			leader := slices.IndexFunc(droplets, func(d dosim.DropletView) bool { return "nodes/"+d.Name == status.Leader })
			if kills && !seen[step] && leader >= 0 {
				s.t.Logf("killing the agent of %s", status.Leader)
				if m := s.cloud.Machine(droplets[leader].ID); m != nil {
					_ = m.Command(s.t.Context(), "systemctl", "kill", "-s", "KILL", "doproxy").Run() // it may still be restarting
				}
			}
			if !seen[step] {
				progressed = time.Now()
			}
			if !seen[c.Message] {
				s.t.Logf("%5.1fs %s", time.Since(began).Seconds(), c.Message)
			}
			seen[step], seen[c.Message] = true, true
		}
		if isFull && s.hasVoters(at, count) {
			return
		}
	}
	s.t.Fatal("the cluster does not become full")
}

func (s *launchedSite) hasVoters(droplet, count int) bool {
	var store struct {
		Members   []struct{}
		Tolerates int `json:"failure_tolerance"`
	}
	out, _ := s.cloud.Machine(droplet).Command(s.t.Context(), "doproxy", "cluster", "members", "-o", "json").Output()
	return json.Unmarshal(out, &store) == nil && len(store.Members) == count && store.Tolerates == (count-1)/2
}

// underLoad sends 20 HTTPS requests a second to the reserved IP during a change, each on a new connection. A request may fail only by
// its connection, and only if the address moves while it is open or its holder is destroyed.
func (s *launchedSite) underLoad(name string, change func()) {
	s.t.Helper()
	web := s.ca.client(s.address)
	ctx, stop := context.WithCancel(s.t.Context())
	var requests sync.WaitGroup
	var sent, failed atomic.Int64
	began, firstMove, holder := time.Now(), len(s.cloud.Assigns()), s.holder(s.address)
	losesHolder := slices.ContainsFunc(s.balancers(), func(d dosim.DropletView) bool { return d.ID == holder && name == "destroy "+d.Name })
	send := func() {
		moves, sentAt := s.cloud.Assigns(), time.Now()
		sent.Add(1)
		err := post(web, "https://"+site)
		if err == nil {
			return
		}
		failed.Add(1)
		_, isInvalid := errors.AsType[*tls.CertificateVerificationError](err)
		_, isRejected := errors.AsType[refusal](err)
		isExcused := len(s.cloud.Assigns()) > len(moves) || losesHolder && len(moves) == firstMove ||
			len(moves) > firstMove && sentAt.Sub(moves[len(moves)-1].At) < rerouteTime
		if isInvalid || isRejected || !isExcused {
			rerun.Forbid(s.t, rerun.FailedRequest)
			s.t.Errorf("%s, after %v: %v", name, time.Since(began), err)
		}
	}
	requests.Go(func() {
		for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
			requests.Go(send)
		}
	})
	defer func() {
		took := time.Since(began).Round(time.Second)
		stop()
		requests.Wait()
		s.t.Logf("%s: full after %v, %d of %d requests failed, %d moves of the reserved IP",
			name, took, failed.Load(), sent.Load(), len(s.cloud.Assigns())-firstMove)
	}()
	change()
}
