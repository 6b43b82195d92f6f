package setup

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/etcd"
	"github.com/doproxy/doproxy/inventory/inventorytest"
)

// scriptConfig returns a haproxy.cfg of the script with one more line in its frontend.
func scriptConfig(line string) string {
	return "defaults\n\tmode http\n\ttimeout connect 5000\n\ttimeout client 50000\n\ttimeout server 50000\n" +
		"\tfrontend www-http\n\t   bind *:80\n\t   " + line + "\n\t   default_backend www-backend\n" +
		"\tbackend www-backend\n\t   server www-7 10.0.0.7:80 check # id:7, hostname:auto-nginx-0\n"
}

// newConsole returns a console without a terminal, and its output.
func newConsole(t *testing.T) (*cli.Console, *bytes.Buffer) {
	t.Helper()
	cmd, out := &cobra.Command{}, &bytes.Buffer{}
	cmd.SetContext(t.Context())
	cmd.SetIn(strings.NewReader(""))
	cmd.SetOut(out)
	cmd.SetErr(out)
	console, err := cli.NewConsole(cmd, cli.Options{Getenv: func(string) string { return "" }})
	if err != nil {
		t.Fatal(err)
	}
	return console, out
}

func TestOwnDirectivesNeedTheirFlag(t *testing.T) {
	const deny = "http-request deny if { path_beg /health }"
	for name, test := range map[string]struct {
		line                     string
		setup                    setup
		wantListed, wantRejected bool
	}{
		"--yes":            {deny, setup{keepsScript: true, options: options{yes: true}}, true, true},
		"--join":           {deny, setup{keepsScript: true, options: options{yes: true, join: true}}, true, true},
		"the flag":         {deny, setup{keepsScript: true, options: options{dropsDirectives: true}}, true, false},
		"stock":            {haproxy.ScriptHeaderFix, setup{keepsScript: true}, false, false},
		"not the script's": {deny, setup{options: options{join: true}}, false, false},
	} {
		console, out := newConsole(t)
		test.setup.console = console
		err := test.setup.prepareScript(t.Context(), "haproxy.cfg", []byte(scriptConfig(test.line)))
		if got := err != nil; got != test.wantRejected {
			t.Errorf("%s: got %v, want a rejection: %t", name, err, test.wantRejected)
		}
		if got := strings.Contains(out.String(), "haproxy.cfg:8 does not carry over: "+test.line); got != test.wantListed {
			t.Errorf("%s: got %q, want the line in it: %t", name, out, test.wantListed)
		}
	}
}

func TestNodeFileGetsTheScriptsTimeouts(t *testing.T) {
	for name, test := range map[string]struct {
		joins       bool
		given, want time.Duration
	}{
		"unset":              {false, 0, 50 * time.Second},
		"set in FILE":        {false, time.Second, time.Second},
		"set by the cluster": {true, time.Second, 50 * time.Second},
	} {
		s := setup{keepsScript: true, options: options{join: test.joins}}
		s.console, _ = newConsole(t)
		if err := s.prepareScript(t.Context(), "haproxy.cfg", []byte(scriptConfig(""))); err != nil {
			t.Fatal(err)
		}
		var given config.File
		given.HAProxy.Timeouts.Server = test.given
		if err := s.use(given); err != nil {
			t.Fatal(err)
		}

		written, err := config.Decode("doproxy.yml", s.file)
		if err != nil {
			t.Fatal(err)
		}
		if got := written.HAProxy.Timeouts.Server; got != test.want {
			t.Errorf("%s: got the server timeout %v, want %v", name, got, test.want)
		}
	}
}

func TestLastLeaveDeletesTheKeysOfAnOwnEtcd(t *testing.T) {
	endpoints, keys := inventorytest.StartEtcd(t, 1).Endpoints, inventory.KeysOf("shop")
	store, err := etcd.Dial(etcd.Config{Endpoints: endpoints})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()

	for _, test := range []struct {
		launchedAs, member, wantSaid string
		wantKeys                     int
	}{
		{"", "lb-1", "deleted", 0},
		{"shop", "lb-1", "", 2},
		{"", "lb-2", "`etcdctl del --prefix /doproxy/shop/`", 3},
	} {
		ops := []inventory.Op{{Key: keys.Meta()}, inventory.Overwrite(keys, &inventory.Member{Name: test.member}, 0)}
		if _, err := store.Commit(t.Context(), inventory.Txn{Ops: ops}); err != nil {
			t.Fatal(err)
		}
		console, out := newConsole(t)
		l := leaving{console: console, cfg: &config.Config{
			Cluster: "shop", Node: "lb-1", Store: config.StoreEtcd, StateDir: t.TempDir(),
			Etcd: &config.Etcd{Endpoints: endpoints, LaunchedAs: test.launchedAs},
		}}

		if err := l.deleteKeys(t.Context(), false); err != nil || !strings.Contains(out.String(), test.wantSaid) {
			t.Errorf("%+v: got %v and %q", test, err, out)
		}
		if listing, err := store.List(t.Context(), keys.Prefix()); err != nil || len(listing.KVs) != test.wantKeys {
			t.Errorf("%+v: got %d keys and %v", test, len(listing.KVs), err)
		}
	}
}

// printed returns the group of a pattern in the migration guide.
func printed(t *testing.T, pattern string) string {
	t.Helper()
	page, err := os.ReadFile("../../../docs/migrating.md")
	if err != nil {
		t.Fatal(err)
	}
	match := regexp.MustCompile(pattern).FindSubmatch(page)
	if match == nil {
		t.Fatalf("got no match, want %s in docs/migrating.md", pattern)
	}
	return string(match[1])
}

func TestAdviceForReqaddStartsHAProxy(t *testing.T) {
	need.Installed(t, "haproxy")
	line, file := printed(t, "`(http-request add-header[^`]*)`"), filepath.Join(t.TempDir(), "haproxy.cfg")
	writeFile(t, file, scriptConfig(line))
	if err := checkRestart(t.Context(), file); err != nil {
		t.Errorf("with the guide's line: got %v, want no error", err)
	}

	for _, keyword := range []string{"reqadd", "http-request add-header"} {
		writeFile(t, file, scriptConfig(keyword+` X-Forwarded-Proto:\ http`))
		f, isFailure := errors.AsType[*cli.Failure](checkRestart(t.Context(), file))
		if !isFailure || !strings.Contains(f.Fix[0], "`"+line+"`") {
			t.Errorf("%s: got %+v, want a fix with %q", keyword, f, line)
		}
	}
}

func TestWayBackNeedsNoRuby(t *testing.T) {
	const (
		old    = "\t   server www-7 10.0.0.7:80 check # id:7, hostname:auto-nginx-0\n"
		server = "    server www-%d 10.0.0.%[1]d:80 check %s# id:%[1]d, hostname:a\n"
	)
	agents := "backend web\n" + fmt.Sprintf(server, 8, "weight 0 ") + fmt.Sprintf(server, 9, "") + "backend api\n" + fmt.Sprintf(server, 5, "")
	script := scriptConfig("")
	empty := strings.Replace(script, old, "", 1)
	commands := printed(t, "(?s)### Return to the script.*?```sh\n(.*?)```")

	for name, test := range map[string]struct{ served, script, wantInventory, wantConfig string }{
		"taken over":             {agents, script, "8\n9\n", empty + fmt.Sprintf(server, 8, "") + fmt.Sprintf(server, 9, "")},
		"not yet":                {script, script, "7\n", empty + "    " + strings.TrimLeft(old, "\t ")},
		"no droplets":            {"backend web\n", script, "unchanged", script},
		"no place for a droplet": {agents, empty, "unchanged", empty},
	} {
		dir, etc := t.TempDir(), t.TempDir()
		writeFile(t, dir+"/inventory", "unchanged")
		writeFile(t, etc+"/doproxy.cfg", test.served)
		writeFile(t, etc+"/haproxy.cfg", test.script)
		cmd := exec.CommandContext(t.Context(), "sh", "-c",
			"ruby() { return 1; }; doproxy() { :; }\n"+strings.ReplaceAll(commands, "/etc/haproxy", etc))
		cmd.Dir = dir

		out, err := cmd.CombinedOutput()
		if wantLeave := test.wantInventory != "unchanged"; (err == nil) != wantLeave {
			t.Errorf("%s: got %v and %q, want a leave: %t", name, err, out, wantLeave)
		}
		for file, want := range map[string]string{dir + "/inventory": test.wantInventory, etc + "/haproxy.cfg": test.wantConfig} {
			if got, _ := os.ReadFile(file); string(got) != want {
				t.Errorf("%s: got %q, want %q", name, got, want)
			}
		}
	}
}
