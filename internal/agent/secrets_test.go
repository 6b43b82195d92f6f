package agent_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/container/registry/registrysim"
	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// secretMark is in every secret of these tests.
const secretMark = "hunter"

// secretRig is a cluster whose commands must not print secrets.
type secretRig struct {
	*agenttest.Cluster
	t *testing.T
}

func runWithSecrets(t *testing.T, o agenttest.Options, test func(c secretRig)) {
	t.Helper()
	agenttest.Run(t, o, func(c *agenttest.Cluster) {
		c.Registry.SetPassword("registry.test", "hunter0")
		test(secretRig{c, t})
	})
}

// expect runs a command, and checks its exit code and a part of its output.
func (c secretRig) expect(wantExit int, want, input, command string) string {
	c.t.Helper()
	out, errs, exit := c.TryInTerminal(input, strings.Fields(command)...)
	if exit != wantExit || !strings.Contains(oneLine(out+errs), want) || strings.Contains(out+errs, secretMark) {
		c.t.Errorf("%s: want exit %d and %q without secrets, got %d:\n%s%s", command, wantExit, want, exit, out, errs)
	}
	return out
}

func (c secretRig) poolFile(container string) string {
	return writeFile(c.t, "name: shop\nmin: 1\nbackend: {hosts: [shop.test]}\n"+
		"template: {region: nyc3, container: {image: registry.test/shop:v1, "+container+"}}\n")
}

func (c secretRig) createPool() {
	c.t.Helper()
	c.expect(0, "", "", "apply -f "+c.poolFile("registry: {username: ci, password: hunter0}, secrets_file: "+writeFile(c.t, "A=hunter1")))
}

// checkDroplets checks the secrets that all droplets booted with, as pairs of name and value.
func (c secretRig) checkDroplets(pairs ...string) {
	c.t.Helper()
	want := map[string]string{}
	for pair := range slices.Chunk(pairs, 2) {
		want[pair[0]] = pair[1]
	}
	c.AwaitServing("shop", c.State().Pools.Get("shop").Desired)
	for _, d := range c.ExistingDroplets() {
		config, _ := unit.ParseUserData(d.UserData)
		if strings.HasPrefix(d.Name, "shop-") && (!maps.Equal(config.Secrets, want) || config.Password != "hunter0") {
			c.t.Errorf("%s has the secrets %q and the password %q, want %q", d.Name, config.Secrets, config.Password, want)
		}
	}
}

// checkNotStored searches the store and the nodes' files.
func (c secretRig) checkNotStored() {
	c.t.Helper()
	records, err := c.Store.List(c.Context(), "/")
	for _, n := range c.Nodes {
		err = errors.Join(err, filepath.WalkDir(n.Dir(), func(path string, _ fs.DirEntry, err error) error {
			data, _ := os.ReadFile(path) // directories fail
			records.KVs = append(records.KVs, inventory.KV{Key: path, Value: data})
			return err
		}))
	}
	if err != nil {
		c.t.Fatal(err)
	}
	for _, kv := range records.KVs {
		if bytes.Contains(kv.Value, []byte(secretMark)) {
			c.t.Errorf("%s has a secret: %s", kv.Key, kv.Value)
		}
	}
}

// restartWithout deletes records while no agent remembers the key.
func (c secretRig) restartWithout(prefixes ...string) {
	for _, n := range c.Nodes {
		n.Stop()
	}
	for _, prefix := range prefixes {
		c.DeleteRecords(prefix)
	}
	for _, n := range c.Nodes {
		n.Start()
	}
	c.Leader()
}

//test:tier full (slow)
func TestSecretsBelongToReleases(t *testing.T) {
	runWithSecrets(t, agenttest.Options{Nodes: 2}, func(c secretRig) {
		c.expect(0, "", "", "apply --dry-run -f "+c.poolFile("registry: {username: ci, password: hunter0}"))
		if c.State().SecretKeys.Len() != 0 {
			t.Error("a dry run stored a key")
		}
		c.createPool()
		c.checkDroplets("A", "hunter1")
		first := c.State().Pools.Get("shop").Template
		c.Registry.Push("registry.test/shop:v1", registrysim.Image{Build: 2, Ports: []uint16{8080}})
		c.createPool()
		c.expect(0, "unchanged", "", "apply -f "+c.poolFile(""))
		c.expect(0, "unchanged", "hunter1\n", "secret set shop A")
		c.expect(0, "has no secret B", "", "secret unset shop B")
		if c.State().Rollouts.Get("shop") != nil {
			t.Fatal("unchanged secrets started a rollout")
		}

		token := filepath.Join(t.TempDir(), "token")
		c.Doproxy("token", "create", "--name", "ci", "--role", "operator", "--pool", "shop", "--allow-apply", "--output-file", token)
		c.expect(0, "secrets.B", "A=hunter2\nB='hunter\n3'\nC=", "secret set shop -f - --token-file "+token)
		c.checkDroplets("A", "hunter2", "B", "hunter\n3", "C", "")
		if c.State().Pools.Get("shop").Template.Container.Digest != first.Container.Digest {
			t.Error("setting a secret deployed the moved tag")
		}
		c.expect(0, "shop:v2", "A=hunter4", "deploy shop registry.test/shop:v2 --secrets-file -")
		c.checkDroplets("A", "hunter4", "B", "hunter\n3", "C", "")
		if got := c.State().Rollouts.Get("shop").Generation; got != 3 {
			t.Errorf("two changes led to generation %d", got)
		}
		c.expect(0, "container.secrets.A", "", "rollout undo shop --with-secrets")
		c.checkDroplets("A", "hunter2", "B", "hunter\n3", "C", "")
		c.expect(0, "secrets.C", "", "secret unset shop B C")
		c.checkDroplets("A", "hunter2")

		c.expect(0, `"name": "A"`, "", "secret list shop -o json")
		for _, command := range []string{
			"secret list shop", "pools get shop --secrets -o json", "backup --allow-incomplete", "backup --secrets", "events -o json", "events --audit -o json",
			"rollout history shop", "store get pools/shop --secrets", "status -o json",
		} {
			c.expect(0, "", "", command)
		}
		c.expect(0, "Nothing to restore", "", "restore --yes -f "+writeFile(t, c.Doproxy("backup", "--allow-incomplete")))
		for id := range c.State().SecretKeys.Keys() {
			c.expect(0, "sha256:", "", "store get secret-keys/"+id)
		}
		c.checkNotStored()
	})
}

func TestInvalidSecrets(t *testing.T) {
	runWithSecrets(t, agenttest.Options{Nodes: 1}, func(c secretRig) {
		c.createPool()
		stored := c.State().Pools.Get("shop").Template.Container
		var many strings.Builder
		for i := range 200 {
			fmt.Fprintf(&many, "V%d=hunter\n", i)
		}
		token := filepath.Join(t.TempDir(), "token")
		c.Doproxy("token", "create", "--name", "ops", "--role", "operator", "--output-file", token)
		fits := secretMark + strings.Repeat("x", inventory.MaxSecretBytes-len("Ahunter1hunter0B"+secretMark))
		c.expect(0, "secrets.B", fits, "secret set shop B --dry-run")
		c.expect(2, "32 KiB", fits+"x", "secret set shop B")
		c.expect(2, "at most 200", many.String(), "secret set shop -f -")
		c.expect(2, "history", "", "secret set shop A=hunter2")
		c.expect(2, "is empty", "", "secret set shop A")
		c.expect(2, "one NAME", "", "secret set shop A B")
		c.expect(2, "NUL", "hunter\x00", "secret set shop A")
		c.expect(2, "base64", "hunter\xff", "secret set shop A")
		c.expect(2, "line 2", "A=1\nhunter", "secret set shop -f -")
		c.expect(2, "another pool or name", stored.Registry.Password, "secret set shop A")
		c.expect(2, "only containers", "hunter2", "secret set web A")
		c.expect(3, "", "hunter2", "secret set shpo A")
		c.expect(8, "", "hunter2", "secret set shop A --token-file "+token)
		c.expect(2, "needs a name", "", "apply -f "+c.poolFile("secrets: {a-b: hunter2}"))
		c.expect(2, "line 1", "", "apply -f "+c.poolFile("secrets_file: "+writeFile(t, "hunter2")))
		c.expect(2, "cannot read", "", "apply -f "+c.poolFile("secrets_file: missing.env"))
		if !maps.Equal(c.State().Pools.Get("shop").Template.Container.Secrets, stored.Secrets) {
			t.Error("the secrets changed")
		}
		c.checkNotStored()
	})
}

//test:tier full (slow)
func TestSecretKeyRecovery(t *testing.T) {
	var backup string
	o := rotationOptions()
	o.Nodes, o.ReservedIP = 1, false
	runWithSecrets(t, o, func(c secretRig) {
		c.createPool()
		backup = writeFile(t, c.Doproxy("backup", "--secrets"))
		rotateToken(t, c.Cluster, secondToken, 0, "")
		c.Await("the node's disk has the key for the new token", func() error {
			data, err := os.ReadFile(filepath.Join(c.Nodes[0].Dir(), "inventory.json"))
			if err == nil && !bytes.Contains(data, []byte(inventory.CloudFingerprint(secondToken))) {
				err = errors.New("it has the old copy")
			}
			return err
		})
		for _, copyOfKey := range []string{"secret-keys/", "recovery-keys/", "secret-keys/"} {
			time.Sleep(time.Minute)
			c.restartWithout(copyOfKey)
			c.expect(0, "", "", "create --pool shop")
		}
		c.checkDroplets("A", "hunter1")

		loseKey := func(size int) {
			c.restartWithout("secret-keys/", "recovery-keys/")
			c.expect(4, "are stopped: cannot generate", "", fmt.Sprint("scale shop=", size+1))
			awaitStatus(c.Cluster, "the key of its secrets is lost (A, registry.password)")
			time.Sleep(time.Minute)
			if got := c.Droplets("shop"); len(got) != size {
				t.Errorf("without its secrets, the pool has the droplets %v", got)
			}
		}
		loseKey(4)
		c.expect(0, "lacks the key", "", "backup --secrets")
		c.expect(0, "Restored the key", "", "restore --yes -f "+backup)
		c.expect(0, "", "", "scale shop=2")
		c.checkDroplets("A", "hunter1")

		loseKey(2)
		c.expect(2, "registry.password", "", "deploy shop registry.test/shop:v2")
		c.expect(0, "", "hunter0", "deploy shop registry.test/shop:v1 --username ci --password-file - --no-wait")
		c.expect(0, "", "hunter2", "secret set shop A")
		c.checkDroplets("A", "hunter2")
		if slices.ContainsFunc(c.Conditions(), func(c inventory.Condition) bool { return c.Type == condition.SecretsLost }) {
			t.Error("the secrets are still reported as lost")
		}
	})
	runWithSecrets(t, agenttest.Options{Nodes: 1}, func(c secretRig) {
		c.expect(2, "doproxy restore", "", "apply -f "+backup)
		c.expect(0, "Restored the key", "", "restore --yes -f "+backup)
		c.checkDroplets("A", "hunter1")
		c.expect(0, "Nothing to restore", "", "restore --yes -f "+backup)
		c.checkNotStored()
	})
}
