package live

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// brokenDoproxy prints its secrets and undoes nothing. Its launch fails once the file "fail" exists.
const brokenDoproxy = `#!/bin/sh
case "$2" in
--yes) echo "launching $4 with $DIGITALOCEAN_ACCESS_TOKEN doproxy_ci_hunter $DOPROXY_SERVER" >&2
  while [ -d "$HOME" ] && [ ! -e "$HOME/../fail" ]; do sleep 0.1; done; exit 1;;
--undo) echo undoing >&2;;
esac
`

// rig runs the acceptance test as a process, against a simulator without machines.
type rig struct {
	t         *testing.T
	dir       string
	account   account
	writes    atomic.Int32
	isRevoked atomic.Bool

	cmd    *exec.Cmd
	pipe   io.Closer
	lines  *bufio.Scanner
	output string
}

func newRig(t *testing.T) *rig { return newRigWith(t, dosim.Options{RateLimitHour: 5000}) }

func newRigWith(t *testing.T, o dosim.Options) *rig {
	g := &rig{t: t, dir: t.TempDir()}
	sim, err := dosim.New(o)
	g.must(err)
	handler := sim.Handler()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			g.writes.Add(1)
		}
		if g.isRevoked.Load() {
			r.Header.Del("Authorization")
		}
		handler.ServeHTTP(w, r)
	}))
	t.Cleanup(func() { sim.Close(); server.Close() })
	g.account = account{server.URL, dosim.DefaultToken}
	g.must(os.WriteFile(g.dir+"/doproxy", []byte(brokenDoproxy), 0o700))
	return g
}

func (g *rig) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

func (g *rig) start(answer string, args ...string) {
	g.cmd = exec.CommandContext(g.t.Context(), os.Args[0], append([]string{
		"run", "-api", g.account.url, "-dir", g.dir, "-doproxy", g.dir + "/doproxy", "-image", "a", "-next-image", "b", "-settle", "0s",
	}, args...)...)
	g.cmd.Env = append(os.Environ(), tokenVariable+"="+g.account.token, "DOPROXY_SERVER=production")
	pipe, err := g.cmd.StdoutPipe()
	g.must(err)
	g.cmd.Stdin, g.cmd.Stderr = strings.NewReader(answer), g.cmd.Stdout
	g.pipe, g.lines, g.output = pipe, bufio.NewScanner(pipe), ""
	g.must(g.cmd.Start())
}

// readUntil returns the next line that contains a text.
func (g *rig) readUntil(text string) string {
	g.t.Helper()
	for g.lines.Scan() {
		if g.output += g.lines.Text() + "\n"; strings.Contains(g.lines.Text(), text) {
			return g.lines.Text()
		}
	}
	g.t.Fatalf("no %q in:\n%s", text, g.output)
	return ""
}

func (g *rig) expectExit(want int) {
	g.t.Helper()
	for g.lines.Scan() {
		g.output += g.lines.Text() + "\n"
	}
	if err := g.cmd.Wait(); g.cmd.ProcessState.ExitCode() != want {
		g.t.Fatalf("%v, want exit code %d:\n%s", err, want, g.output)
	}
}

// createCluster creates resources with the names that launch gives them.
func (g *rig) createCluster(name, uid string) {
	var body struct {
		IP struct{ IP string } `json:"reserved_ip"`
	}
	post := func(path string, request object) {
		g.must(g.account.call(g.t.Context(), http.MethodPost, path, request, &body))
	}
	tag := "doproxy-lb:" + name
	post("droplets", object{"name": name + "-0", "region": "nyc3", "size": dropletSize, "image": "debian-13-x64", "tags": []string{"doproxy:" + uid}})
	post("reserved_ips", object{"region": "nyc3"})
	post("tags", object{"name": tag + ":ip:" + strings.ReplaceAll(body.IP.IP, ".", "-")})
	post("tags", object{"name": tag + ":uid:" + uid})
	post("firewalls", object{"name": name + "-lb", "inbound_rules": []object{
		{"protocol": "tcp", "ports": "80", "sources": object{"addresses": []string{"0.0.0.0/0"}}},
	}})
	g.must(await(g.t.Context(), time.Minute, func() error {
		return expect(!slices.ContainsFunc(g.resources(), func(x resource) bool { return strings.HasPrefix(x.state, "new") }), "still booting")
	}))
}

func (g *rig) resources() []resource {
	all, err := g.account.resources(g.t.Context())
	g.must(err)
	return all
}

func TestNothingStartsWithoutConsent(t *testing.T) {
	g := newRig(t)
	for _, answer := range []string{"", "\n", "no\n"} {
		g.start(answer)
		g.readUntil("Worst-case cost: $0.70")
		g.expectExit(2)
	}
	if n := g.writes.Load(); n > 0 {
		t.Errorf("%d requests changed the account", n)
	}
}

func TestBadOptions(t *testing.T) {
	for args, want := range map[string]string{
		"":                                       `API is ""`,
		"-api https://api.example":               "API is",
		"-api http://127.0.0.1:1":                "-image",
		"-api http://127.0.0.1:1 -cleanup live-": "-cleanup",
	} {
		if err := new(options).parse(strings.Fields(args)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", args, err, want)
		}
	}
}

func TestCleanup(t *testing.T) {
	for title, end := range map[string]func(g *rig, name string){
		"failure": func(g *rig, _ string) {
			g.must(os.WriteFile(g.dir+"/fail", nil, 0o600))
			g.readUntil("| FAILED | Launch")
		},
		"Ctrl-C twice": func(g *rig, _ string) {
			g.cmd.Process.Signal(os.Interrupt)
			g.readUntil("undoing")
			g.cmd.Process.Signal(os.Interrupt)
			g.readUntil("| not checked | Launch")
		},
		"closed terminal": func(g *rig, _ string) {
			g.pipe.Close()
			g.cmd.Process.Signal(syscall.SIGHUP)
		},
		"revoked token": func(g *rig, name string) {
			g.isRevoked.Store(true)
			g.cmd.Process.Signal(syscall.SIGTERM)
			g.readUntil("RESOURCES MAY BE LEFT")
			g.readUntil("-cleanup " + name)
			g.expectExit(1)
			g.isRevoked.Store(false)
			g.start("", "-cleanup", name)
			g.readUntil("| FAILED | The undo has left nothing")
		},
	} {
		t.Run(title, func(t *testing.T) {
			g := newRig(t)
			g.createCluster("shop", "111111111111")
			g.start("yes\n", "-region", "moon1")
			name := strings.Fields(g.readUntil("launching"))[1]
			g.createCluster("live-concurrent22", "222222222222")
			others := slices.DeleteFunc(g.resources(), func(x resource) bool { return x.name == name+"-probe" })
			g.createCluster(name, "333333333333")
			end(g, name)
			g.expectExit(1)
			if got := g.resources(); !slices.Equal(got, others) {
				t.Errorf("the account has\n%v, want\n%v", got, others)
			}
			if _, err := os.Stat(filepath.Join(g.dir, name)); err == nil {
				t.Error("the cluster's keys remain")
			}
			report, err := os.ReadFile(filepath.Join(g.dir, name+".md"))
			g.must(err)
			for _, want := range []string{"test: failed", "| held | An invalid token", "| FAILED | The region offers", "| not checked | A firewall"} {
				if !strings.Contains(string(report), want) {
					t.Errorf("no %q in:\n%s", want, report)
				}
			}
			for _, private := range []string{g.account.token, "hunter", "production", "shop-"} {
				if all := g.output + string(report); strings.Contains(all, private) {
					t.Errorf("%q is in:\n%s", private, all)
				}
			}
		})
	}
}

func TestChangesToOthersAreReported(t *testing.T) {
	g := newRig(t)
	g.createCluster("shop", "111111111111")
	r := &run{account: g.account, before: g.resources()}
	g.must(r.checkOthers(t.Context()))
	g.must(g.account.call(t.Context(), http.MethodDelete, "tags/doproxy:111111111111", nil, nil))
	if err := r.checkOthers(t.Context()); err == nil || !strings.HasPrefix(err.Error(), "2 of") {
		t.Errorf("after a droplet's tag was deleted: %v", err)
	}
}

func TestPanicIsAFailure(t *testing.T) {
	if (check{test: func(context.Context) error { panic("no such member") }}).try(t.Context()) == nil {
		t.Error("the check held")
	}
}
