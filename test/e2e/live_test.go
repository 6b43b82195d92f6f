package e2e

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/machine"
)

// TestLiveRehearsal runs `make test-live` on whole machines, in an account that has other resources. Its token has only the documented scopes.
//
//test:tier release
//test:part live-rehearsal
func TestLiveRehearsal(t *testing.T) {
	program(t, "live.test")
	for _, c := range []struct{ name, nextTag, interruptAt, outcome, row string }{
		{"complete", "v2", "", "passed", "| done | Replace that load balancer"},
		{"failure", "crashing", "", "failed", "| FAILED | Deploy another image"},
		{"interrupt", "v2", ": joined", "incomplete", "| not checked | Launch"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newContainerSiteWith(t, func(o *dosim.Options) { o.RateLimitKeyLists = dosim.KeyListsPerMinute })
			s.addNeighbors()
			before := s.account()
			report, err := s.runLive(c.nextTag, c.interruptAt)
			if (err == nil) != (c.outcome == "passed") {
				t.Errorf("make ended with %v", err)
			}
			for _, want := range []string{"test: " + c.outcome, c.row, "| held | The undo has left nothing", "| held | The account's other"} {
				if !strings.Contains(report, want) {
					t.Errorf("the report lacks %q", want)
				}
			}
			for _, private := range []string{launchToken, registryPassword, "PRIVATE KEY", "doproxy-lb-1"} {
				if strings.Contains(report, private) {
					t.Errorf("the report contains %q", private)
				}
			}
			if after := s.account(); !reflect.DeepEqual(after, before) {
				t.Errorf("the account has %v, want %v", after, before)
			}
		})
	}
}

// addNeighbors creates resources with the names of a default cluster, and an unassigned reserved IP.
func (s *containerSite) addNeighbors() {
	ctx, api, check := s.t.Context(), s.cloud.API, s.registry.check
	s.hub.Run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", s.home+"/neighbor")
	_, _, err := api.Keys.Create(ctx, &godo.KeyCreateRequest{Name: "doproxy-lb", PublicKey: s.hub.Run("cat", s.home+"/neighbor.pub")})
	check(err)
	_, _, err = api.ReservedIPs.Create(ctx, &godo.ReservedIPCreateRequest{Region: "nyc3"})
	check(err)
	for name, tags := range map[string][]string{"doproxy-lb-1": {"doproxy-lb:doproxy"}, "web-0": {"doproxy:0123456789ab", "doproxy-pool:web"}} {
		d, _, err := api.Droplets.Create(ctx, &godo.DropletCreateRequest{
			Name: name, Region: "nyc3", Size: "s-1vcpu-1gb", Image: godo.DropletCreateImage{Slug: "ubuntu-24-04-x64"}, Tags: tags,
		})
		check(err)
		eventually(s.t, name+" is active", func() error {
			now, _, err := api.Droplets.Get(ctx, d.ID)
			if err == nil && now.Status != "active" {
				err = fmt.Errorf("it is %s", now.Status)
			}
			return err
		})
	}
	_, _, err = api.Firewalls.Create(ctx, &godo.FirewallRequest{Name: "doproxy-lb", Tags: []string{"doproxy-lb:doproxy"},
		InboundRules: []godo.InboundRule{{Protocol: "tcp", PortRange: "80", Sources: &godo.Sources{Addresses: []string{"0.0.0.0/0"}}}}})
	check(err)
}

// runLive returns the report. If interruptAt is set, it presses Ctrl-C at that text, and again during the undo.
func (s *containerSite) runLive(nextTag, interruptAt string) (string, error) {
	dir, check := s.t.TempDir(), s.registry.check
	cmd := s.hub.Command(s.t.Context(), "setsid", "make", "-C", "../..", "--old-file=bin/live.test", "test-live", "API="+machine.CloudURL,
		fmt.Sprintf("FLAGS=-dir %s -settle 5s -image %s -next-image %s -username %s -password-file %s",
			dir, s.push("v1"), s.push(nextTag), registryUser, s.write("password", registryPassword)))
	cmd.Env = append(append(os.Environ(), s.env...), "DIGITALOCEAN_ACCESS_TOKEN="+launchToken)
	out, err := cmd.StdoutPipe()
	check(err)
	cmd.Stdin, cmd.Stderr = strings.NewReader("yes\n"), cmd.Stdout
	check(cmd.Start())
	for lines := bufio.NewScanner(out); lines.Scan(); {
		s.t.Log(lines.Text())
		if interruptAt != "" && strings.Contains(lines.Text(), interruptAt) {
			interruptAt = "load balancers: delet"
			child, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", cmd.Process.Pid))
			check(err)
			group, err := strconv.Atoi(strings.TrimSpace(string(child)))
			check(err)
			check(syscall.Kill(-group, syscall.SIGINT))
		}
	}
	exit := cmd.Wait()
	files, _ := filepath.Glob(dir + "/*")
	if len(files) != 1 {
		s.t.Fatalf("the run has left %v, want only its report", files)
	}
	report, err := os.ReadFile(files[0])
	check(err)
	return string(report), exit
}
