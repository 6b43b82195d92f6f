package e2e

import (
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim/machine"
)

//test:schedule alone (one lost request fails it)
//test:tier release
//test:part year
func TestDatabaseMoveInANewCluster(t *testing.T) {
	y := newYear(t, "raft")
	y.launch()
	y.overHTTP(y.turnOnHTTPS)
	y.step("invite a colleague and a pipeline", y.invite)
	y.withFailures("move the database", y.moveDatabase)
	y.deleteCluster()
}

// declareCheck makes the home page a declared check, until pools.yml is applied again.
func (y *year) declareCheck() {
	withCheck := strings.NewReplacer("    min: 2\n", "    min: 2\n    rollout: {checks: [{path: /}]}\n")
	y.write("checked.yml", withCheck.Replace(y.read("pools.yml")))
	y.typed("doproxy apply --yes -f checked.yml")
}

// failToMoveDatabase tries to open the site while the database is down, and after a wrong connection string. It then abandons the move.
func (y *year) failToMoveDatabase() {
	y.declareCheck()
	y.typed("doproxy maintenance on web --stop-work")

	y.database.setDown(true)
	y.wantStillClosed("its declared checks did not pass")
	y.database.setDown(false)

	closedPort := "http://" + machine.HubAddress.String() + ":6381/"
	y.checkOutput(y.checkExit(y.laptop, 5, "echo "+closedPort+" | doproxy secret set web DATABASE_URL"), "connection refused")
	y.wantStillClosed("a rollback has undone the change of DATABASE_URL")

	y.typed("doproxy maintenance off web --skip-guard")
	y.wantRelease(y.address)
}

// wantStillClosed checks that `maintenance off` fails for a reason, and lets neither visitors nor workers back.
func (y *year) wantStillClosed(reason string) {
	y.checkOutput(y.checkExit(y.laptop, 4, "doproxy maintenance off web"), reason)
	if got := y.get(y.address, "https://"+site, "").status; got != http.StatusServiceUnavailable {
		y.failAtEndf("after the failed `maintenance off`: got the status %d, want 503", got)
	}
	if got := y.output("droplet", "list", "jobs"); strings.Contains(got, "jobs-") {
		y.failAtEndf("after the failed `maintenance off`: got the workers %s, want none", got)
	}
}

// moveDatabase follows the manual. Nothing may write during the copy, whatever the pipeline does meanwhile.
func (y *year) moveDatabase() {
	step := func(command string) time.Duration {
		began := time.Now()
		y.typed(y.manualStep("docs/databases.md", "Move the database", command))
		return time.Since(began).Round(100 * time.Millisecond)
	}
	y.declareCheck()
	releases := y.countReleases()

	stopping := step("doproxy rollout pause")
	y.wantNoWriteDuringCopy()
	y.write("new-url.txt", "http://"+y.database.move()+"/")
	deploying := step("doproxy secret set")

	opened := make(chan time.Duration, 1)
	go func() { opened <- y.timeUntilOpen() }()
	step("doproxy maintenance off")
	opening := <-opened
	y.t.Logf("downtime without the copy: %s (%s to stop, %s to deploy, %s to open)", stopping+deploying+opening, stopping, deploying, opening)

	if got := y.countReleases() - releases; got != 1 {
		y.failAtEndf("got %d deploys, want 1", got)
	}
	y.typed("doproxy apply --yes -f pools.yml")
	y.settle()
}

// wantNoWriteDuringCopy lasts until the scheduled job has come due, and lets the pipeline try to interfere.
func (y *year) wantNoWriteDuringCopy() {
	before := y.database.countQueries()
	status, _ := y.try("doproxy status")
	y.checkOutput(strings.ToLower(status), "maintenance")

	y.pipeline.typed(`sed 's/^    min: 2$/&\n    rollout: {checks: [{path: \/}]}/' pools.yml > checked.yml`)
	y.checkExit(y.pipeline, 0, "doproxy apply -f checked.yml --yes --timeout 30m")
	y.checkExit(y.pipeline, 4, "doproxy deploy web "+y.image("v3"))
	y.checkExit(y.pipeline, 8, "doproxy maintenance off web")
	y.await("a scheduled run is skipped", func() error {
		if out := y.output("job", "list", "web"); !strings.Contains(out, "skipped") {
			return fmt.Errorf("got %s", out)
		}
		return nil
	})

	if got := y.get(y.address, "https://"+site, "").status; got != http.StatusServiceUnavailable {
		y.failAtEndf("after the pipeline's commands: got the status %d, want 503", got)
	}
	if got := y.database.countQueries() - before; got != 0 {
		y.failAtEndf("got %d queries during the copy, want none", got)
	}
}

// timeUntilOpen returns how long visitors still get the maintenance page, or longPatience.
func (y *year) timeUntilOpen() time.Duration {
	began := time.Now()
	for time.Since(began) < longPatience && y.t.Context().Err() == nil {
		if response, err := y.containers.client.Get("https://" + site + "/up"); err == nil {
			response.Body.Close()
			if response.StatusCode == http.StatusOK {
				break
			}
		}
		time.Sleep(100 * time.Millisecond)
	}
	return time.Since(began).Round(100 * time.Millisecond)
}

func (y *year) countReleases() (latest int) {
	for _, match := range releaseNumber.FindAllStringSubmatch(y.output("rollout", "status", "web", "-o", "json"), 1) {
		latest, _ = strconv.Atoi(match[1])
	}
	return latest
}

var releaseNumber = regexp.MustCompile(`"generation": *"?(\d+)`)
