package launch

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"maps"
	"net"
	"net/http"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/remote/provision"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// made is what the account has after a launch of three, apart from the address and the tags.
var made = map[string][]string{
	"droplets": {"doproxy-lb-1", "doproxy-lb-2", "doproxy-lb-3"}, "firewalls": {"doproxy-lb"}, "ssh_keys": {"doproxy-lb"},
}

// checkMade fails if the account has more or less than a launch makes.
func checkMade(t *testing.T, w *world) {
	t.Helper()
	have := w.account()
	if len(have["reserved_ips"]) != 1 {
		t.Fatalf("reserved IPs: %v", have["reserved_ips"])
	}
	want := maps.Clone(made)
	want["reserved_ips"] = have["reserved_ips"]
	want["tags"] = []string{
		"doproxy-lb:doproxy", "doproxy-lb:doproxy:ip:" + strings.ReplaceAll(have["reserved_ips"][0], ".", "-"), "doproxy-lb:doproxy:uid:" + testUID,
	}
	for _, m := range w.shell.machines {
		want["tags"] = append(want["tags"], provision.HostKeyTag(defaultName, m.hostKey.Public))
	}
	slices.Sort(want["tags"])
	if !reflect.DeepEqual(have, want) {
		t.Errorf("the account has %v, want %v", have, want)
	}
	if w.shell.founded != 1 {
		t.Errorf("%d clusters were begun", w.shell.founded)
	}
	for _, m := range w.shell.machines {
		if !m.isMember {
			t.Errorf("%s is in no cluster", m.name)
		}
		if m.nextKey == nil || m.hostKey != m.nextKey {
			t.Errorf("%s has the host key of its user data", m.name)
		}
	}
}

// TestLaunch makes a cluster, shows that another run changes nothing, replaces a load balancer, adds two, and removes all.
//
//test:race
func TestLaunch(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	before := w.account()
	file := w.file("")

	out, _ := w.must("--region", "nyc3", "--dry-run", file)
	if !strings.Contains(out, "an hour") || !reflect.DeepEqual(w.account(), before) {
		t.Errorf("a dry run: %s", out)
	}
	out, errs := w.must("--region", "nyc3", "--yes", file)
	checkMade(t, w)
	if address := w.account()["reserved_ips"][0]; !strings.Contains(out, "http://"+address+"/") {
		t.Errorf("no address in %s", out)
	}
	t.Logf("%s%s", out, errs)

	calls := w.account()
	if out, _ = w.must(); !strings.Contains(out, "Nothing to create") || !reflect.DeepEqual(w.account(), calls) {
		t.Errorf("a second run: %s", out)
	}

	var result outcome
	out, errs = w.must("-o", "json")
	if err := json.Unmarshal([]byte(out), &result); err != nil || result.UID != testUID || len(result.Nodes) != 3 || errs != "" {
		t.Errorf("%v: %s%s", err, out, errs)
	}
	var planned planOutcome
	out, _ = w.must("-o", "json", "--dry-run", "--nodes", "5")
	if err := json.Unmarshal([]byte(out), &planned); err != nil || len(planned.Create) != 2 || planned.After <= planned.Before {
		t.Errorf("%v: %s", err, out)
	}

	w.must("--undo", "--yes")
	if after := w.account(); !reflect.DeepEqual(after, before) {
		t.Errorf("after an undo the account has %v", after)
	}
}

// TestOwnKey logs in with a key that the user has at DigitalOcean and in an ssh-agent. It stays there.
//
//test:race
func TestOwnKey(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	signer, err := ssh.NewSignerFromKey(key)
	if err != nil {
		t.Fatal(err)
	}
	w.call(http.MethodPost, "account/keys", map[string]string{"name": "mine", "public_key": provision.AuthorizedKey(signer.PublicKey())})
	before := w.account()
	args := []string{"--region", "nyc3", "--yes", "--ssh-key", ssh.FingerprintLegacyMD5(signer.PublicKey()), w.file("")}
	if _, errs, code := w.run(t.Context(), args...); code != cli.ExitUsage || !strings.Contains(errs, "no ssh-agent is running") {
		t.Errorf("without an agent: exit code %d, %s", code, errs)
	}

	w.agent = filepath.Join(t.TempDir(), "agent")
	listener, err := net.Listen("unix", w.agent)
	if err != nil {
		t.Fatal(err)
	}
	keyring := agent.NewKeyring()
	if err := keyring.Add(agent.AddedKey{PrivateKey: &key}); err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			serving.Go(func() { _ = agent.ServeAgent(keyring, conn) })
		}
	})
	w.must(args...)
	if have := w.account(); len(have["droplets"]) != 3 || !slices.Equal(have["ssh_keys"], []string{"mine"}) {
		t.Errorf("the account has %v", have)
	}
	w.must("--undo", "--yes")
	if after := w.account(); !reflect.DeepEqual(after, before) {
		t.Errorf("after an undo the account has %v", after)
	}
	listener.Close()
	serving.Wait()
}

// TestInterrupted ends a launch at each of its steps, before the step and after it, with its answer lost. Another run makes what is
// missing, and nothing twice. Lists lag, as DigitalOcean's do.
//
//test:tier full (slow)
func TestInterrupted(t *testing.T) {
	for n, isOver := 0, false; !isOver; n++ {
		if testing.Short() {
			n += 10
		}
		w := newWorld(t, dosim.Options{ListLag: 20 * time.Millisecond})
		before, file := w.account(), w.file("")
		ctx, cancel := context.WithCancel(t.Context())
		seen, where := 0, ""
		var mu sync.Mutex
		w.event = func(what string) error {
			mu.Lock()
			defer mu.Unlock()
			if seen++; seen > n {
				if where == "" {
					where = what
				}
				cancel()
				return context.Canceled
			}
			return nil
		}
		_, errs, code := w.run(ctx, "--region", "nyc3", "--yes", file)
		cancel()
		isOver = where == ""
		if isOver && n < 40 {
			t.Errorf("a launch has only %d steps", n)
		}
		if isOver != (code == 0) {
			t.Fatalf("interrupted %s: exit code %d\n%s", where, code, errs)
		}
		w.mu.Lock()
		w.event = nil
		w.mu.Unlock()
		if n%2 == 0 {
			w.must("--yes", file)
			checkMade(t, w)
		}
		w.must("--undo", "--yes")
		if after := w.account(); !reflect.DeepEqual(after, before) {
			t.Errorf("after an undo the account has %v", after)
		}
		if t.Failed() {
			t.Fatalf("interrupted %s", where)
		}
		w.close()
	}
}

// TestLostAnswers loses the answer to each change at DigitalOcean, once. The run goes on by itself.
//
//test:race
func TestLostAnswers(t *testing.T) {
	w := newWorld(t, dosim.Options{ListLag: 20 * time.Millisecond})
	before, lost := w.account(), map[string]int{}
	var mu sync.Mutex
	w.event = func(what string) error {
		mu.Lock()
		defer mu.Unlock()
		if lost[what]++; lost[what] > 1 || !strings.HasPrefix(what, "after ") || !strings.Contains(what, "/v2/") {
			return nil
		}
		return context.Canceled
	}
	w.must("--region", "nyc3", "--yes", w.file(""))
	checkMade(t, w)
	w.must("--undo", "--yes")
	if after := w.account(); !reflect.DeepEqual(after, before) {
		t.Errorf("after an undo the account has %v", after)
	}
	if len(lost) < 20 {
		t.Errorf("lost were %v", lost)
	}
}

// TestChanges replaces a load balancer that is lost, adds two, and removes all but what the cluster did not make.
func TestChanges(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	file := w.file("")
	w.must("--region", "nyc3", "--yes", file)
	droplets, err := w.sim.Droplets(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	w.delete(droplets[1].ID)
	if out, _ := w.must("--dry-run"); !strings.Contains(out, "1 droplet ") || !strings.Contains(out, droplets[1].Name) {
		t.Errorf("one is lost: %s", out)
	}
	w.must("--yes")
	checkMade(t, w)
	w.must("--yes", "--nodes", "5")
	if have := w.account()["droplets"]; len(have) != 5 || w.shell.founded != 1 {
		t.Errorf("%v, and %d clusters were begun", have, w.shell.founded)
	}
	if _, errs, code := w.run(t.Context(), "--yes", "--nodes", "3"); code != cli.ExitRefused || !strings.Contains(errs, "doproxy leave") {
		t.Errorf("fewer: exit code %d, %s", code, errs)
	}

	w.create("web-1", "doproxy:"+testUID, "doproxy-pool:web")
	w.create("imported-1", "doproxy:"+testUID, "doproxy-pool:web")
	w.create("other")
	out, _ := w.must("--undo", "--dry-run")
	if !strings.Contains(out, "web-1") || strings.Contains(out, "imported-1") {
		t.Errorf("to be removed: %s", out)
	}
	if _, errs := w.must("--undo", "--yes"); !strings.Contains(errs, "imported-1") {
		t.Errorf("what stays is not named: %s", errs)
	}
	have := w.account()
	if !slices.Equal(have["droplets"], []string{"imported-1", "other"}) || len(have["firewalls"])+len(have["ssh_keys"])+len(have["reserved_ips"]) > 0 {
		t.Errorf("after an undo the account has %v", have)
	}
	if out, _ := w.must("--undo", "--yes", file); !strings.Contains(out, "no resources that launch created") {
		t.Errorf("another undo: %s", out)
	}
}

// TestRefusals: what cannot be done is said before anything is made.
func TestRefusals(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	file := w.file("")
	for _, c := range []struct {
		args string
		code int
		want string
	}{
		{"--yes " + file, cli.ExitUsage, "--region is missing"},
		{"--region nyc3 " + file, cli.ExitUsage, "--yes"},
		{"--region xyz9 --yes " + file, cli.ExitRefused, "--region: DigitalOcean has no region xyz9"},
		{"--region nyc3 --size huge --yes " + file, cli.ExitRefused, "--size: DigitalOcean has no size huge"},
		{"--region nyc3 --ssh-key 77 --yes " + file, cli.ExitRefused, "--ssh-key: this account has no SSH key 77"},
		{"--region nyc3 --name Shop! --yes " + file, cli.ExitUsage, "--name"},
		{"--region nyc3 --admin-from home --yes " + file, cli.ExitUsage, "--admin-from"},
		{"--region nyc3 --program " + file + " --yes " + file, cli.ExitUsage, "GOARCH=amd64"},
		{"--region nyc3 --token-file " + file + " --yes " + file, cli.ExitUsage, "does not contain a DigitalOcean token"},
		{"--region nyc3 --yes " + w.file("ingress: {reserved_ips: [192.0.2.1]}"), cli.ExitRefused, "192.0.2.1, but the account has no such reserved IP"},
	} {
		if _, errs, code := w.run(t.Context(), strings.Fields(c.args)...); code != c.code || !strings.Contains(errs, c.want) {
			t.Errorf("%s: exit code %d, want %d and %q in:\n%s", c.args, code, c.code, c.want, errs)
		}
	}
	for kind, have := range w.account() {
		t.Errorf("the account has %s %v", kind, have)
	}
}

func TestUnknownRegionIsTheOnlyError(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	for _, region := range []string{"nyc", "NYC3"} {
		got := w.refuses(cli.ExitRefused, []string{"--dry-run", "--region", region, w.file("")})
		want := "doproxy: launch: --region: DigitalOcean has no region " + region +
			": use one of ams3, blr1, fra1, lon1, nyc1, nyc2, nyc3, sfo3, sgp1, syd1, tor1\n"
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
