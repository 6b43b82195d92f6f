package e2e

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
)

//test:schedule alone (one lost request fails it)
//test:tier release
//test:part year
func TestFirstYearOnRaft(t *testing.T) { liveFirstYear(t, "raft") }

//test:schedule alone (one lost request fails it)
//test:tier release
//test:part year
func TestFirstYearOnEtcd(t *testing.T) { liveFirstYear(t, "etcd") }

// liveFirstYear makes a small team's changes on one cluster, with the manual's commands. Each visitor's request queues a job for a worker.
// After each step the cluster must be healthy, and no job may be lost.
func liveFirstYear(t *testing.T, store string) {
	y := newYear(t, store)
	y.launch()
	y.overHTTP(y.turnOnHTTPS)
	y.step("invite a colleague and a pipeline", y.invite)
	y.withFailures("deploy a bad release", y.deployBadRelease)
	y.step("deploy a good release", y.deployGoodRelease)
	y.step("let a developer run a command", y.runOneOffAsDeveloper)
	y.withFailures("fail to move the database", y.failToMoveDatabase)
	y.withFailures("move the database", y.moveDatabase) // while the pipeline's file is current
	y.step("rotate the password", y.rotatePassword)
	y.step("use the earlier files", y.useEarlierFiles)
	y.step("move a secret to env", y.moveSecretToEnv)
	y.step("rename the site", y.rename)
	y.step("raise and lower min", y.raiseAndLowerMin)
	y.step("autoscale", y.autoscale)
	y.withFailures("lose the database", y.loseDatabase)
	y.step("destroy "+y.holderName(), y.loseLoadBalancer)
	y.step("add a load balancer", y.addLoadBalancer)
	y.step("remove the colleague", y.removeColleague)
	y.step("use the earlier files again", y.useEarlierFiles)
	y.step("check that removed access stays away", y.checkRemovedAccess)
	y.step("rehearse a restore", y.rehearseRestore)
	y.deleteCluster()
}

const firstPoolFile = `pools:
  - name: web
    min: 2
    backend:
      health_path: /up
    template:
      container:
        image: %s
        command: [/app, shop]
        release_command: [/app, migrate]
        registry: {username: ci, password_file: registry.token}
        secrets_file: secrets.env
        jobs: [{name: digest, cron: "* * * * *", command: [/app, enqueue]}]
  - name: jobs
    worker: true
    min: 1
    template:
      container: {from: web, command: [/app, consume]}
`

func (y *year) launch() {
	y.write("registry.token", registryPassword)
	y.writeSecrets(y.password)
	y.write("pools.yml", simulatorAddress+fmt.Sprintf(firstPoolFile, y.image("v1")))
	y.typed("doproxy launch --yes --store " + y.store + " pools.yml")
	y.keepCopy()

	y.typed("doproxy backup enable " + hubFolder + " --recovery-key shop.key")
}

func (y *year) turnOnHTTPS() {
	https := fmt.Sprintf("ingress:\n  https: {directory: %q, directory_ca: %q}\n", y.ca.directory, y.ca.serverPEM)
	y.apply("pools:\n", https+"pools:\n", "    backend:\n", "    backend:\n      hosts: ["+site+"]\n")
	y.typed("doproxy operation follow siteCertificates." + site)
}

// invite gives Alice the admin role and a password for /admin. The pipeline gets a token, and a file without secrets.
func (y *year) invite() {
	y.alice = y.join("alice --role admin")

	hash := strings.TrimSpace(y.typed("echo " + adminPassword + " | doproxy hash-password"))
	users := fmt.Sprintf("      https_only: true\n      access: [{path: /admin, basic_auth: {alice: %q, owner: %[1]q}}]\n", hash)
	y.apply("    backend:\n", "    backend:\n"+users)
	y.wantAdminPage("alice", http.StatusOK)

	y.typed(strings.Replace(y.manual("docs/ci-cd.md", "Create credentials"), "--pool web", "--pool web --pool jobs", 1))
	y.setUpPipeline()
	y.pipeline.typed("doproxy apply -f pools.yml --yes --timeout 30m")
}

// join returns the laptop of a colleague who has used an invitation.
func (y *year) join(nameAndFlags string) *laptop {
	colleague := &laptop{t: y.t, hub: y.hub, home: y.t.TempDir()}
	colleague.typed(regexp.MustCompile(`doproxy access join \S+`).FindString(y.typed("doproxy access invite " + nameAndFlags)))
	return colleague
}

// runOneOffAsDeveloper invites two operators without SSH, of whom only one may deploy.
func (y *year) runOneOffAsDeveloper() {
	developer := y.join("bob --role operator --pool web --allow-apply")
	y.checkOutput(y.checkExit(developer, 0, "doproxy job run web -- /app release 'two words'"), `["two words"] ***`)
	y.checkOutput(y.typed("doproxy job list web"), "one-off by issued-certificate:bob")
	y.checkExit(developer, 8, "doproxy job run jobs -- /app release")

	operator := y.join("carol --role operator --pool web")
	y.checkOutput(y.checkExit(operator, 8, "doproxy job run web -- /app release"), "--allow-apply")
}

func (y *year) deployBadRelease() {
	y.wantIn(y.pipeline.wantExit(5, "doproxy deploy web "+y.image("failing")+" --timeout 30m"), "rolled back")
	y.wantIn(y.followFix("rollout.reverted"), "relation users does not exist")
}

func (y *year) deployGoodRelease() {
	y.pipeline.typed("doproxy deploy web " + y.image("v2") + " --timeout 30m")
	y.version = "v2"
}

func (y *year) rotatePassword() {
	y.changePassword("second-password", func() { y.typed("echo second-password | doproxy secret set web PASSWORD") })
}

// changePassword revokes the old password as soon as tellCluster has succeeded.
func (y *year) changePassword(password string, tellCluster func()) {
	y.database.accept(y.password, password)
	y.writeSecrets(password)
	tellCluster()

	y.database.accept(password)
	y.password = password
	y.apply()
}

// useEarlierFiles checks that no copy of the files from an earlier day changes anything. The last release must have changed the password.
func (y *year) useEarlierFiles() {
	before := y.stored()
	for _, folder := range y.copies {
		y.typed("doproxy launch --yes " + folder + "/pools.yml")
		y.wantStored("launch with "+folder, before)
	}

	// Git keeps a colleague's pool file current, but not their secrets.
	for _, folder := range y.copiesWithOldPassword() {
		out := y.typed("mkdir -p stale; cp pools.yml " + folder + "/secrets.env registry.token stale; doproxy apply --yes -f stale/pools.yml")
		y.wantIn(out, "ignoring the file's PASSWORD")
		y.wantStored("apply with the secrets of "+folder, before)
	}

	y.pipeline.try("doproxy apply -f pools.yml --yes --timeout 30m") // it is denied once its routes are outdated
	y.wantStored("the pipeline's apply", before)

	y.checkOutput(y.typed("doproxy rollback web --with-secrets --dry-run"), "brings back", "an earlier version of secret PASSWORD")
}

// moveSecretToEnv moves TEXT, and then gives it a new value. The first release also makes the application check its host name.
func (y *year) moveSecretToEnv() {
	y.isTextSecret = false
	y.writeSecrets(y.password)
	const secretsFile = "        secrets_file: secrets.env\n"
	out := y.apply(secretsFile, secretsFile+"        env: {TEXT: "+y.text+", ALLOWED_HOSTS: '"+site+"'}\n")
	y.followAdvice(out, "doproxy secret delete web TEXT")

	y.apply("TEXT: "+y.text, "TEXT: live")
	y.text = "live"
}

// rename changes the names and ALLOWED_HOSTS together. The old name stays allowed, because new droplets get it until the redirect begins.
func (y *year) rename() {
	out := y.apply(
		"hosts: ["+site+"]", "hosts: ["+renamedSite+"]\n      redirect_hosts: ["+site+"]",
		"ALLOWED_HOSTS: '"+site, "ALLOWED_HOSTS: '"+renamedSite+","+site)
	y.checkOutput(out, "keeps serving", site)
	y.typed("doproxy operation follow siteCertificates." + renamedSite)
	y.awaitRedirect(renamedSite)

	y.checkOutput(y.checkExit(y.laptop, 0, "doproxy rollback web --dry-run"), "rejects the host name "+renamedSite)
}

// raiseAndLowerMin prepares for a busy day, before the pool autoscales.
func (y *year) raiseAndLowerMin() {
	y.apply("    min: 2\n", "    min: 3\n")
	y.awaitServing(3)

	out := y.apply("    min: 3\n", "    min: 2\n")
	y.checkOutput(out, "keeps its 3 droplets")
	y.followAdvice(out, "doproxy scale web 2")
	y.awaitServing(2)
}

// autoscale sends three times the usual load for a while.
func (y *year) autoscale() {
	y.apply("    min: 2\n", "    min: 2\n    max: 3\n    autoscaling: {mode: on, requests_per_second: 20, stabilization_window: 30s}\n")

	rush := y.startVisitors("https://"+renamedSite, 40)
	defer rush.stop()
	y.awaitServing(3)
	y.previewLowerMax()
	rush.end()
	y.awaitServing(2)
}

// previewLowerMax holds the pool at its three droplets, while a colleague tries a file that allows only two.
func (y *year) previewLowerMax() {
	y.typed("doproxy scale web 3 --for 6h")
	y.write("smaller.yml", strings.Replace(y.read("pools.yml"), "    max: 3\n", "    max: 2\n", 1))
	y.checkOutput(y.checkExit(y.laptop, 0, "doproxy apply --dry-run -f smaller.yml"), "cuts the size override of 3 droplets")
	y.typed("doproxy autoscale release web")
}

func (y *year) loseDatabase() {
	y.database.setDown(true)
	y.checkOutput(y.followFix("pool.errors"), "the database responds with 503 Service Unavailable")
	y.database.setDown(false)
	y.settle()
}

// loseLoadBalancer destroys the holder of the reserved IP.
func (y *year) loseLoadBalancer() {
	lost := y.holder(y.address)
	y.destroy(lost)
	y.followFix("node.silent")
	y.awaitLoadBalancers(3, lost)
}

func (y *year) addLoadBalancer() {
	y.typed("doproxy launch --yes --nodes 4")
	y.awaitLoadBalancers(4, 0)
}

// removeColleague follows the procedure for an admin. Alice had no root login, so the machines stay.
func (y *year) removeColleague() {
	step := func(firstCommand string, edits ...string) {
		y.typed(strings.NewReplacer(edits...).Replace(y.manualStep("docs/access.md", "Remove a colleague", firstCommand)))
	}
	step("doproxy access revoke")
	y.alice.wantExit(8, "doproxy status")
	y.apply(regexp.MustCompile(`alice: "[^"]+", `).FindString(y.read("pools.yml")), "")

	edits := []string{"doproxy cluster rotate-token", "echo " + nextToken + " | doproxy cluster rotate-token"}
	if y.store == "etcd" {
		edits = append(edits, "doproxy cluster token revoke --all", "") // as the manual says
	}
	step("doproxy cluster token revoke", edits...)
	y.cloud.RevokeToken(launchToken)
	y.env = append(y.env, "DIGITALOCEAN_ACCESS_TOKEN="+nextToken)

	step("doproxy backup enable", "URL", hubFolder)
	y.typed("mv new.key shop.key")

	step("doproxy cluster rotate-ca", "doproxy client-cert retire", "") // the pipeline must trust the new CA first
	y.pipeline.typed("doproxy client-cert authority --update")
	y.typed("doproxy client-cert retire --yes")

	y.changePassword("third-password", func() {
		step("doproxy secret rotate-key", "rotate-key", "rotate-key --yes", "rotate-account", "rotate-account --yes", "revoke", "revoke --yes")
	})
}

func (y *year) checkRemovedAccess() {
	if out, code := y.alice.try("doproxy status"); code == 0 {
		y.t.Errorf("Alice got %s, want an error", out)
	}
	y.pipeline.typed("doproxy pool list")
	y.wantAdminPage("alice", http.StatusUnauthorized)
	y.wantAdminPage("owner", http.StatusOK)

	y.wantIn(y.typed("doproxy apply --dry-run -f "+y.lastCopyWith("alice")+"/pools.yml"), "brings back user alice")
}

// rehearseRestore follows the manual's drill, without the workers.
func (y *year) rehearseRestore() {
	y.write("simulator.yml", simulatorAddress)
	y.typed("doproxy verify --repair") // writes a backup now

	for line := range strings.Lines(y.manual("docs/disaster-recovery.md", "Rehearse a restore")) {
		line = strings.TrimSpace(line)
		switch {
		case strings.Contains(line, "backup download"):
			y.typed(strings.Replace(line, "URL", hubFolder, 1))
			y.removeWorkers("backup.yml")
		case strings.Contains(line, "launch"):
			y.typed(line + " --yes simulator.yml")
		case strings.Contains(line, "status"):
			y.typed(line)
			y.wantRelease(y.drillAddress())
		default:
			y.typed(line + " --yes")
		}
	}
}
