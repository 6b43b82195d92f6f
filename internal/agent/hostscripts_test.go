package agent_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
)

// keyedPool has a key that begins with "hunter" in each host script, and in each kind of match.
const keyedPool = `name: shop
min: 1
backend:
  hosts: [shop.test]
  routes:
  - {path: /}
  - {path: /hook, match: {headers: {X-Hook-Token: hunter-route}}}
  - {path: /hook, match: {headers: {X-Hook-Token: hunter-second-route}}}
  rules:
  - {match: {headers: {X-Gitlab-Token: hunter-header, Accept: text/csv}}, timeout: 5m}
  - {match: {headers_contain: {Authorization: hunter-part}, query: {token: hunter-query}}, timeout: 6m}
  - {match: {headers: {X-Gitlab-Token: hunter-header}}, timeout: 7m}
template:
  container:
    image: shop:v1
    port: 8080
    host_scripts:
      setup: DD_API_KEY=hunter-setup sh install.sh https://ann:hunter-url@agent.test/
      shutdown: flush --key hunter-shutdown
`

// asRole returns the flag of a new token.
func (c migrationRig) asRole(role string) string {
	token := filepath.Join(c.t.TempDir(), "token")
	c.Doproxy("token", "create", "--name", role, "--role", role, "--output-file", token)
	return " --token-file " + token
}

func (c migrationRig) wantNoKey(what, out string) {
	c.t.Helper()
	if got := regexp.MustCompile(`hunter-[a-z-]+`).FindAllString(out, -1); got != nil {
		c.t.Errorf("%s: got the secrets %q, want none", what, got)
	}
}

func TestScriptsAndMatchedTokensAreSecret(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		for _, file := range []string{keyedPool, strings.ReplaceAll(keyedPool, "hunter-", "hunter-new-")} {
			c.wantNoKey("apply", c.expect(0, "apply -f "+writeFile(t, file)))
		}
		invalid := strings.NewReplacer("hunter-header", `"hunter-header "`, "flush --key hunter-shutdown", `"hunter-shutdown\0"`).Replace(keyedPool)
		c.wantNoKey("an invalid file", c.expect(2, "apply -f "+writeFile(t, invalid), "X-Gitlab-Token", "shutdown"))
		viewer := c.asRole("viewer")

		for _, command := range []string{
			"pool show shop -o yaml", "pool show shop -o table", "pool list -o json", "rollout history shop -o json", "rollout history shop -o table",
			"status -o json", "backup --allow-incomplete", "events -o json", "route http://shop.test/hook",
		} {
			c.wantNoKey(command, c.Doproxy(strings.Fields(command+viewer)...))
		}
		for _, command := range []string{"store show pools/shop", "store show generations/shop/1", "rollback shop --dry-run"} {
			c.wantNoKey(command, c.expect(0, command))
		}

		c.expect(0, "pool show shop -o yaml"+viewer, "text/csv")
		c.expect(0, "rollout history shop -o table"+viewer, "setup changed")
		c.expect(0, "pool show shop -o yaml --secrets", "hunter-new-setup", "hunter-new-shutdown", "hunter-new-header", "hunter-new-route")
	})
}

func TestHashesKeepScriptsAndMatchedTokens(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.Doproxy("apply", "-f", writeFile(t, keyedPool))
		want := c.pool().PoolSpec
		meta := c.State().Meta
		ci := c.asCI()
		setup := want.Template.Container.HostScripts.Setup

		shown := writeFile(t, c.Doproxy("pool", "show", "shop", "-o", "yaml"))
		backup := c.Doproxy("backup", "--allow-incomplete")
		// Older versions hashed only the parts of a script that have a secret's form.
		olderSetup := strings.Replace(setup, "hunter-url", meta.HashSecret("hunter-url"), 1)
		for _, command := range []string{
			"apply -f " + shown, "apply -f " + shown + ci, "restore --yes -f " + writeFile(t, backup),
			"apply -f " + writeFile(t, strings.Replace(keyedPool, setup, olderSetup, 1)),
		} {
			c.expect(0, command)
			if diff := cmp.Diff(want.Template.Container.HostScripts, c.pool().Template.Container.HostScripts); diff != "" {
				t.Errorf("the scripts after %s (-want +got):\n%s", command, diff)
			}
			if diff := cmp.Diff(want.Backend, c.pool().Backend); diff != "" {
				t.Errorf("the backend after %s (-want +got):\n%s", command, diff)
			}
		}

		unknown := strings.Replace(keyedPool, setup, meta.HashSecret("another script"), 1)
		c.expect(2, "apply -f "+writeFile(t, unknown), "host_scripts.setup", "unknown secret")
	})
}

// A deployer controls the image and the response headers, and could read a secret that its hash had moved there.
func TestOnlyAdminMovesProtectedSecrets(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.Doproxy("apply", "-f", writeFile(t, keyedPool))
		ci := c.asCI()

		for _, text := range []string{c.pool().Template.Container.HostScripts.Shutdown, "hunter-url", "hunter-header", "hunter-route"} {
			hash := c.State().Meta.HashSecret(text)
			moved := writeFile(t, strings.Replace(keyedPool, "port: 8080", "port: 8080\n    env: {A_TOKEN: '"+hash+"'}", 1))
			c.expect(2, "apply --dry-run -f "+moved+ci, "unknown secret")
			c.expect(2, "secret set shop --dry-run -f "+writeFile(t, "A="+hash)+ci, "unknown secret")
			c.expect(0, "apply --dry-run -f "+moved)
		}
	})
}

// scriptedPool returns the pool shop with a version and a setup script, which may be empty.
func scriptedPool(version, setup string) string {
	return "{name: shop, min: 1, backend: {hosts: [shop.test]}, template: {container: {image: 'shop:" + version + "', port: 8080" +
		scriptsKey(setup) + "}}}"
}

func scriptsKey(setup string) string {
	if setup == "" {
		return ""
	}
	return ", host_scripts: {setup: " + setup + "}"
}

func (c migrationRig) wantSetup(pool, want string) {
	c.t.Helper()
	got := ""
	if scripts := c.State().Pools.Get(pool).Template.Container.HostScripts; scripts != nil {
		got = scripts.Setup
	}
	if got != want {
		c.t.Fatalf("pool %s: got the setup script %q, want %q", pool, got, want)
	}
}

func (c migrationRig) awaitComplete(pool string) {
	c.t.Helper()
	c.until("the rollout of "+pool+" is complete", func() bool { return c.State().Rollouts.Get(pool).Phase == inventory.RolloutComplete })
}

//test:tier full (slow)
func TestOnlyAdminRollsBackCompletedScripts(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.Doproxy("apply", "-f", writeFile(t, scriptedPool("v1", "old")))
		digest := c.pool().Template.Container.Digest
		c.Doproxy("apply", "-f", writeFile(t, scriptedPool("v2", "")))
		c.awaitComplete("shop")
		ci := c.asCI()

		c.expect(8, "rollback shop --dry-run"+c.asRole("operator"), "host_scripts")
		out := c.expect(8, "rollback shop"+ci, "host_scripts", "`doproxy deploy shop ")
		c.expect(0, "rollout restart shop --no-wait"+ci)
		c.expect(8, "rollback shop --to 1"+ci, "host_scripts") // an unfinished rollout excuses only its own rollback
		c.wantSetup("shop", "")

		c.expect(0, regexp.MustCompile("`doproxy (deploy [^`]+)`").FindStringSubmatch(out)[1]+ci)
		c.wantSetup("shop", "")
		if got := c.pool().Template.Container.Digest; got != digest {
			t.Errorf("the suggested deploy: got the image %s, want %s", got, digest)
		}

		c.awaitComplete("shop")
		c.expect(0, "rollback shop --to 2"+ci) // it has the same scripts
		c.expect(0, "rollback shop --to 1")
		c.wantSetup("shop", "old")

		c.Doproxy("apply", "-f", writeFile(t, scriptedPool("v1", "new")))
		if out := c.expect(8, "rollback shop"+ci, "have an admin roll back"); strings.Contains(out, "doproxy deploy") {
			t.Errorf("got the advice to deploy the image that runs, want none:\n%s", out)
		}
	})
}

func TestUnfinishedRolloutOfScriptsRollsBack(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.Doproxy("apply", "-f", writeFile(t, scriptedPool("v1", "old")))
		ci := c.asCI()

		c.Doproxy("apply", "--no-wait", "-f", writeFile(t, scriptedPool("v2", "new")))
		c.expect(0, "rollback shop"+ci)
		c.wantSetup("shop", "old")

		c.SetContainer("shop:v3", dosim.ContainerBehaviour{ExitCode: 1, CrashEvery: dosim.Duration(time.Second)})
		withCanary := strings.Replace(scriptedPool("v3", "new"), "min: 1", "min: 1, rollout: {canary: {droplets: 1}}", 1)
		c.Doproxy("apply", "--no-wait", "-f", writeFile(t, withCanary))
		c.until("the leader rolls back", func() bool { return c.pool().Template.Container.Image == "shop:v1" })
		c.wantSetup("shop", "old")
	})
}

//test:tier full (slow)
func TestOnlyAdminRollsBackScriptsOfLinkedPool(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		apply := func(version, setup string) {
			c.Doproxy("apply", "-f", writeFile(t, "pools:\n- "+scriptedPool(version, "")+
				"\n- {name: jobs, worker: true, min: 1, template: {container: {from: shop, command: [work]"+scriptsKey(setup)+"}}}"))
		}
		apply("v1", "old")
		apply("v2", "")
		c.awaitComplete("shop")
		c.awaitComplete("jobs")
		operator := c.asRole("operator")

		c.expect(8, "rollback shop"+operator, "host_scripts of pool jobs", "`doproxy deploy shop ")
		c.expect(0, "rollback shop")
		c.wantSetup("jobs", "old")

		c.Doproxy("deploy", "shop", "shop:v3", "--no-wait")
		c.expect(0, "rollback shop"+operator)
	})
}
