package releases_test

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// operatorFlag creates an operator's token, and returns the flag that uses it.
func (s site) operatorFlag(name, flags string) string {
	s.t.Helper()
	path := filepath.Join(s.t.TempDir(), "token")
	s.expect(0, "token create --role operator --name "+name+" --output-file "+path+" "+flags)
	return "--token-file " + path + " "
}

// scriptJobs makes the jobs of shop:v1 print a line, and exit after a time.
func (s site) scriptJobs(after time.Duration, exit int) {
	s.t.Helper()
	s.script("shop", "v1", dosim.Behaviour{Container: dosim.ContainerBehaviour{
		JobTime: dosim.Duration(after), JobExitCode: exit, JobLog: "42 rows",
	}})
}

// requestCommand requests a one-off command in the pool shop, and returns its name.
func (s site) requestCommand() string {
	s.t.Helper()
	var res struct{ Job string }
	s.check(json.Unmarshal([]byte(s.Doproxy("job", "run", "shop", "--no-wait", "-o", "json", "--", "backfill")), &res))
	return res.Job
}

func (s site) wantNoJobCondition() {
	s.t.Helper()
	for _, c := range s.Conditions() {
		if strings.HasPrefix(string(c.Type), "job.") {
			s.t.Errorf("got the condition %s: %s", c.Type, c.Message)
		}
	}
}

//test:tier core
func TestOneOffCommandIsForDeployers(t *testing.T) {
	run(t, shop("min: 1")+jobs("min: 1"), func(s site) {
		deployer := s.operatorFlag("alice", "--pool shop --allow-apply")
		operator := s.operatorFlag("bob", "--pool shop")
		s.scriptJobs(time.Second, 0)
		s.expect(0, deployer+"job run shop -- backfill --password=hunter22", "  | 42 rows", "Success", "doproxy job stop shop run-")
		s.expect(0, deployer+"job list shop", "one-off by token:alice", "$ backfill", "42 rows")

		s.Doproxy("job", "run", "shop", "--", "sh", "-c", "echo $HOME", "")
		s.expect(0, "job list shop", "$ sh -c 'echo $HOME' ''")

		s.expect(8, deployer+"job run jobs -- true", "may only access pool shop")
		s.wantNone(s.expect(8, operator+"job run shop -- true", "can read the pool's secrets", "--allow-apply"), "role admin")
		s.expect(8, operator+"job stop shop "+s.JobRuns()[0].Job)
		for hidden, caller := range map[string]string{"42 rows": operator, "backfill": operator, "hunter22": deployer} {
			if strings.Contains(s.expect(0, caller+"job list shop -o json", "succeeded"), hidden) {
				s.t.Errorf("%s reads %q", caller, hidden)
			}
		}
	})
}

//test:tier core
func TestFailedOneOffCommandLeavesNoWarning(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.scriptJobs(time.Minute, 3)
		s.expect(1, "job run --pool shop -- backfill", "  | 42 rows", "exited with code 3")
		s.expect(1, "job run shop --run-timeout 10s -- backfill", "timeout of 10s")
		time.Sleep(time.Minute)
		s.wantNoJobCondition()
	})
}

func TestOneOffCommandLimits(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.expect(2, "job run shop --run-timeout 25h -- true", "24h")
		s.expect(2, "job run shop -- echo "+strings.Repeat("x", 16<<10), "16 KiB")
		s.expect(2, "job run shop report -- true", "POOL -- COMMAND")
		s.expect(2, "job run shop report --run-timeout 1m", "its own timeout")

		s.scriptJobs(time.Minute, 0)
		for range 3 {
			for range 5 {
				s.requestCommand()
			}
			s.expect(4, "job run shop -- true", "5 one-off commands are still running")
			time.Sleep(90 * time.Second)
		}
		if got := len(s.State().OneOffs("shop")); got != 10 {
			s.t.Errorf("%d commands are recorded, want 10", got)
		}
	})
}

func TestOneOffCommandOutlivesItsLeaderUntilStopped(t *testing.T) {
	runWith(t, agenttest.Options{Nodes: 2}, shop("min: 1"), func(s site) {
		s.scriptJobs(30*time.Minute, 0)
		name := s.requestCommand()
		time.Sleep(10 * time.Second)
		old := s.Leader()
		old.Crash()
		s.Leader()
		old.Start()
		time.Sleep(time.Minute)
		s.expect(0, "job list shop "+name, "running on shop-0")

		s.expect(0, "job stop shop "+name, "is no longer running")
		s.expect(0, "job list shop "+name, "it was stopped by")
		s.expect(0, "job stop shop "+name, "is no longer running")
		s.expect(3, "job stop shop other")
		if runs := s.JobRuns(); len(runs) != 1 || runs[0].Ends.After(time.Now()) {
			s.t.Errorf("got the runs %+v, want one that has ended", runs)
		}
	})
}

func TestStoppedOneOffCommandNeverStarts(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.script("shop", "v1", dosim.Behaviour{Container: dosim.ContainerBehaviour{NoUnit: true}})
		time.Sleep(5 * time.Second)
		name := s.requestCommand()
		s.expect(0, "job stop shop "+name)
		s.scriptJobs(0, 0)
		time.Sleep(time.Minute)
		s.expect(0, "job list shop "+name, "before it started")
		if runs := s.JobRuns(); len(runs) > 0 {
			s.t.Errorf("got the runs %+v, want none", runs)
		}
	})
}

func TestOneOffCommandNeedsNewVersions(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.script("shop", "v1", dosim.Behaviour{Container: dosim.ContainerBehaviour{FirstUnit: true}})
		s.expect(1, "job run shop -- true", "too old for one-off commands", "doproxy rollout restart shop")

		s.Nodes[0].Install(agenttest.Binary{Version: "old", MissingFeatures: inventory.KnownFeatures() - inventory.MinLevel})
		s.Nodes[0].TryRestart()
		time.Sleep(time.Minute)
		s.expect(4, "job run shop -- true", "ignores the one-off command", "doproxy upgrade")
	})
}

// releaseVariables returns the pool and the release number in the environment of each running container.
func (s site) releaseVariables() (all []string) {
	s.t.Helper()
	for _, d := range s.ExistingDroplets() {
		if d.Container != "running" {
			continue
		}
		config, _ := unit.ParseUserData(d.UserData)
		if digest := config.ReleaseEnv["DOPROXY_IMAGE_DIGEST"]; !strings.HasSuffix(config.Image, "@"+digest) {
			s.t.Errorf("%s runs %s, and has the digest %q", d.Name, config.Image, digest)
		}
		all = append(all, config.ReleaseEnv["DOPROXY_POOL"]+" "+config.ReleaseEnv["DOPROXY_RELEASE"])
	}
	slices.Sort(all)
	return all
}

//test:tier core
func TestContainersKnowTheirRelease(t *testing.T) {
	run(t, shop("min: 1, max: 4")+jobs("min: 1"), func(s site) {
		s.wantList("variables", s.releaseVariables(), "jobs 1", "shop 1")
		s.expect(0, "rollout restart jobs")
		s.expect(0, "deploy shop shop:v2")
		time.Sleep(time.Minute)
		s.wantList("variables after a deploy", s.releaseVariables(), "jobs 3", "shop 2")

		s.expect(0, "rollback shop")
		s.expect(0, "scale shop=2")
		time.Sleep(time.Minute)
		s.wantList("variables of kept droplets and a new one", s.releaseVariables(), "jobs 2", "shop 1", "shop 3")
	})
}
