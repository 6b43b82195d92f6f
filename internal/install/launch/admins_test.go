package launch

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/digitalocean/godo"
	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/remote/cloudaccess"
	"github.com/doproxy/doproxy/internal/remote/provision"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// firstKey is the account's name for the key of the admin who launched the cluster.
const firstKey = "doproxy-lb"

func grantedKey(holder string) string { return cloudaccess.GrantedKeyName(testUID, holder) }

// publishHostKeys tags the load balancers as launch does once a cluster has accepted load_balancers, which the fake one does not.
func (w *world) publishHostKeys() {
	w.editRecord(func(r *record) {
		for _, m := range r.Machines {
			tag := provision.HostKeyTag(defaultName, m.HostKey)
			w.call(http.MethodPost, "tags", map[string]string{"name": tag})
			w.call(http.MethodPost, "tags/"+tag+"/resources", map[string]any{
				"resources": []map[string]string{{"resource_id": fmt.Sprint(m.Droplet), "resource_type": "droplet"}},
			})
		}
	})
}

// invite grants a key to an admin with a new workstation, and returns that one's home directory.
func (w *world) invite(holder string) string {
	w.t.Helper()
	defer func(home string) { w.home = home }(w.home)
	w.home = w.t.TempDir()
	f := &folder{path: filepath.Join(w.home, ".config", "doproxy", "clusters", defaultName)}
	if err := f.create(); err != nil {
		w.t.Fatal(err)
	}
	defer f.close()

	key, err := f.loginKey()
	if err != nil {
		w.t.Fatal(err)
	}
	w.call(http.MethodPost, "account/keys", map[string]string{"name": grantedKey(holder), "public_key": provision.AuthorizedKey(key.PublicKey())})
	return w.home
}

// addKey adds a new key to the account, and returns its fingerprint.
func (w *world) addKey(name string) string {
	w.t.Helper()
	key, err := provision.NewKeyPair()
	if err != nil {
		w.t.Fatal(err)
	}
	w.call(http.MethodPost, "account/keys", map[string]string{"name": name, "public_key": key.Public})
	return w.key(name).Fingerprint
}

func (w *world) keys() []godo.Key {
	w.t.Helper()
	var list struct {
		Keys []godo.Key `json:"ssh_keys"`
	}
	if err := json.Unmarshal(w.call(http.MethodGet, "account/keys", nil), &list); err != nil {
		w.t.Fatal(err)
	}
	return list.Keys
}

func (w *world) key(name string) godo.Key {
	all := w.keys()
	return all[slices.IndexFunc(all, func(k godo.Key) bool { return k.Name == name })]
}

func (w *world) droplet(name string) dosim.DropletView {
	w.t.Helper()
	all, err := w.sim.Droplets(w.t.Context())
	i := slices.IndexFunc(all, func(d dosim.DropletView) bool { return d.Name == name })
	if i < 0 {
		w.t.Fatalf("there is no droplet %s (%v)", name, err)
	}
	return all[i]
}

func (w *world) editMachine(name string, edit func(*fakeMachine)) {
	id := w.droplet(name).ID
	w.shell.edit(func() { edit(w.shell.machines[id]) })
}

// checkKeys checks the names of the keys that a droplet was created with.
func (w *world) checkKeys(droplet string, want ...string) {
	w.t.Helper()
	names := map[int]string{}
	for _, k := range w.keys() {
		names[k.ID] = k.Name
	}
	var got []string
	for _, id := range w.droplet(droplet).SSHKeys {
		got = append(got, names[id])
	}
	if diff := cmp.Diff(slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(got))); diff != "" {
		w.t.Errorf("the keys of %s (-want +got):\n%s", droplet, diff)
	}
}

// withSecondAdmin launches a cluster, and continues on the workstation of an invited admin. It returns the first admin's home directory.
func withSecondAdmin(t *testing.T) (w *world, firstHome string) {
	t.Helper()
	w, _ = launched(t)
	w.publishHostKeys()
	firstHome = w.home
	w.home = w.invite("second")
	return w, firstHome
}

func (w *world) markEtcd() {
	w.call(http.MethodPost, "tags", map[string]string{"name": etcdMarker(defaultName, testUID)})
}

func TestReplacementAdmitsEveryAdmin(t *testing.T) {
	for name, lose := range map[string]func(*world){
		"with a quorum": func(w *world) { w.deleteNamed("doproxy-lb-2") },
		"without a quorum": func(w *world) {
			w.deleteNamed("doproxy-lb-1", "doproxy-lb-2")
			w.shell.edit(func() { w.shell.hasNoLeader = true })
		},
		"without a survivor": func(w *world) {
			w.must("--yes", w.file(""))
			w.deleteNamed("doproxy-lb-1", "doproxy-lb-2", "doproxy-lb-3")
		},
	} {
		t.Run(name, func(t *testing.T) {
			w, _ := withSecondAdmin(t)
			w.addKey(grantedKey("third"))
			w.addKey("unrelated")
			lose(w)

			w.must("--yes", w.file(""))
			w.checkKeys("doproxy-lb-2", firstKey, grantedKey("second"), grantedKey("third"))
		})
	}
}

func TestReplacementOmitsRevokedKeys(t *testing.T) {
	w, _ := withSecondAdmin(t)
	w.must("--yes", w.file(""))

	// load_balancers.ssh_keys replaces the default, which has the first admin's key.
	w.addKey("by ID")
	keys := []string{w.addKey("deleted"), fmt.Sprint(w.key("by ID").ID), fmt.Sprint(w.key(grantedKey("second")).ID)}
	w.shell.edit(func() {
		w.shell.settings = &pb.Settings{Defaults: w.shell.settings.GetDefaults(), LoadBalancers: &pb.LoadBalancers{SshKeys: keys}}
	})
	w.call(http.MethodDelete, "account/keys/"+keys[0], nil)
	w.deleteNamed("doproxy-lb-2")

	w.must("--yes")
	w.checkKeys("doproxy-lb-2", "by ID", grantedKey("second"))
}

func TestRebuildTakesTheKeysOfTheBackup(t *testing.T) {
	w, _ := withSecondAdmin(t)
	revoked := w.addKey(grantedKey("revoked"))
	backup := w.file(fmt.Sprintf("defaults: {ssh_keys: [%q, %q]}\nbackup: {uid: %s}", w.key(firstKey).Fingerprint, revoked, testUID))
	w.call(http.MethodDelete, "account/keys/"+revoked, nil)
	w.deleteNamed("doproxy-lb-1", "doproxy-lb-2", "doproxy-lb-3")

	w.failAt("before doproxy-lb-1: umask") // the fake cluster cannot restore a backup
	w.run(t.Context(), "--yes", "--backup", backup, w.file(""))
	w.checkKeys("doproxy-lb-1", firstKey, grantedKey("second"))
}

func TestFirstLoadBalancersGetTheKeysOfTheFile(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	w.must("--region", "nyc3", "--yes", w.file(fmt.Sprintf("load_balancers: {count: 1, ssh_keys: [%q]}", w.addKey("team"))))
	w.checkKeys("doproxy-lb-1", firstKey, "team")
}

func TestKeysOfSurvivorsWithoutAgents(t *testing.T) {
	w, _ := withSecondAdmin(t)
	first := w.key(firstKey).PublicKey
	for _, name := range []string{"doproxy-lb-1", "doproxy-lb-2", "doproxy-lb-3"} {
		w.editMachine(name, func(m *fakeMachine) { m.authorizedKeys = "# comment\n" + first + " owner\n" })
	}
	w.shell.edit(func() { w.shell.onStatus = func() error { return errors.New("the agent is down") } })
	w.run(t.Context(), "--yes", w.file("")) // it fails, but records its plan

	w.editRecord(func(r *record) {
		if diff := cmp.Diff([]string{w.key(firstKey).Fingerprint}, r.ClusterKeys); diff != "" {
			t.Errorf("the keys for new load balancers (-want +got):\n%s", diff)
		}
	})
}

func TestEtcdTriesEveryLoginBeforeThePurchase(t *testing.T) {
	w, firstHome := withSecondAdmin(t)
	w.home = firstHome
	w.markEtcd()
	w.deleteNamed("doproxy-lb-3")

	w.editMachine("doproxy-lb-2", func(m *fakeMachine) { m.deniesLogins = true })
	for _, mode := range []string{"--dry-run", "--yes"} {
		w.refuses(cli.ExitRefused, []string{mode}, "rejected by doproxy-lb-2;", "invited admins: second",
			"ssh doproxy-lb-2 'echo "+w.key(firstKey).PublicKey)
	}
	w.refuses(cli.ExitRefused, []string{"--yes", "--admin-from", "198.51.100.7"}, "rejected by doproxy-lb-2;")

	w.editMachine("doproxy-lb-2", func(m *fakeMachine) { m.isSilent = true })
	before := w.account()["droplets"]
	_, errs, _ := w.run(t.Context(), "--yes")
	checkCount(t, errs, "cannot log in to doproxy-lb-2", 1)
	if diff := cmp.Diff(before, w.account()["droplets"]); diff != "" {
		t.Errorf("the droplets while one is unreachable (-want +got):\n%s%s", diff, errs)
	}
}

func TestMachineOfAnotherWorkstation(t *testing.T) {
	w, firstHome := withSecondAdmin(t)
	secondHome := w.home
	w.deleteNamed("doproxy-lb-2")
	w.failAt("before doproxy-lb-2: uname")
	if _, errs, code := w.run(t.Context(), "--yes", w.file("")); code == cli.ExitOK {
		t.Fatalf("got a success, want a failure after the create:\n%s", errs)
	}
	w.failAt("")

	w.home = firstHome
	w.times.reach = 100 * time.Millisecond
	want := []string{"another workstation began to set up doproxy-lb-2", "to resume", "delete the droplet doproxy-lb-2"}
	if errs := w.refuses(cli.ExitRefused, []string{"--yes"}, want...); strings.Contains(errs, "mismatch") {
		t.Errorf("got %s\nwant no host key mismatch", errs)
	}

	w.home = secondHome
	w.must("--yes")
	w.publishHostKeys()
	w.home = firstHome
	w.must("--yes")
}

func TestUnfinishedMachineWithoutRecord(t *testing.T) {
	w, _ := withSecondAdmin(t)
	w.markEtcd()
	w.deleteNamed("doproxy-lb-2")
	w.create("doproxy-lb-2", tagOf(defaultName))
	w.refuses(cli.ExitRefused, []string{"--yes", w.file("")}, "another workstation began to set up doproxy-lb-2")
}

// failAt makes one kind of event fail, or none.
func (w *world) failAt(event string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.event = func(what string) error {
		if what == event {
			return errors.New("it fails")
		}
		return nil
	}
}

func TestReplacementRunsTheClustersProgram(t *testing.T) {
	w, _ := launched(t) // with /bin/true
	check := func(file string) {
		t.Helper()
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		sum := sha256.Sum256(data)
		w.editMachine("doproxy-lb-1", func(m *fakeMachine) {
			if want := hex.EncodeToString(sum[:]); m.sum != want {
				t.Errorf("got the program %s, want %s, which is %s", m.sum, want, file)
			}
		})
	}

	w.deleteNamed("doproxy-lb-1")
	if out, errs, code := w.doproxy(t.Context(), "launch", "--yes"); code != cli.ExitOK {
		t.Fatalf("got the exit code %d, want 0:\n%s%s", code, out, errs)
	}
	check("/bin/true")

	w.deleteNamed("doproxy-lb-1")
	w.must("--yes", "--program", "/bin/false")
	check("/bin/false")
}

func TestSizeWarningOnEtcd(t *testing.T) {
	w, _ := launched(t)
	w.markEtcd()
	_, errs, _ := w.run(t.Context(), "--dry-run", "--size", "s-2vcpu-4gb")
	checkCount(t, errs, "docs/etcd.md#replace-a-load-balancer", 1)
	checkCount(t, errs, "doproxy leave", 0)
}
