package launch

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/test/agenttest"
)

const shopFile = `pools:
- {name: shop, min: 2, backend: {hosts: [shop.test]}, template: {tags: [shop], container: {image: 'shop:v1', port: 8080, secrets: {DB: wrong}}}}
`

const linkedWorker = "- {name: jobs, min: 1, worker: true, template: {container: {from: shop, command: [work]}}}\n"

// firstLaunch runs the steps of launch that concern pools, against a real agent in simulated time.
type firstLaunch struct {
	*agenttest.Cluster
	in   *invocation
	text string // of the file
}

// stepText keeps the changes that launch shows.
type stepText struct {
	strings.Builder
	states map[string]string
}

func (s *stepText) Set(place, state string) {
	if s.states[place] != state {
		s.states[place] = state
		fmt.Fprintf(s, "%s: %s\n", place, state)
	}
}
func (s *stepText) Done(place, state string)             { s.Set(place, state) }
func (s *stepText) Failed(place, state string)           { s.Set(place, state) }
func (s *stepText) ShowLog(heading string, log []string) { fmt.Fprintln(s, heading, log) }
func (s *stepText) ShowNotice(text string)               { fmt.Fprintln(s, text) }
func (s *stepText) Close()                               {}

// runFirstLaunch creates the pools of a file as `doproxy setup` does. The image shop:v1 has a behaviour.
func runFirstLaunch(t *testing.T, text string, v1 dosim.Behaviour, test func(l *firstLaunch)) {
	t.Helper()
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		dir := c.T().TempDir()
		l := &firstLaunch{Cluster: c, text: text, in: &invocation{
			cluster: defaultName, file: filepath.Join(dir, "pools.yml"), timing: usualTiming,
			folder: &folder{path: dir, record: record{Unfinished: &unfinishedLaunch{}}},
		}}
		l.script("v1", v1)
		l.edit("", "")
		c.Doproxy("apply", "--at-once", "--no-wait", "-f", l.in.file)
		l.check(l.in.claimPools(statusOf(c.Context(), c.Nodes[0])))
		test(l)
	})
}

func (l *firstLaunch) check(err error) {
	l.T().Helper()
	if err != nil {
		l.T().Fatal(err)
	}
}

func (l *firstLaunch) script(version string, b dosim.Behaviour) {
	l.check(l.Cloud.SetBehaviour(l.Context(), dosim.Selector{UserData: "shop:" + version}, b))
}

func (l *firstLaunch) edit(old, next string) {
	l.text = strings.Replace(l.text, old, next, 1)
	l.check(os.WriteFile(l.in.file, []byte(l.text), 0o600))
}

func (l *firstLaunch) compare() correction {
	l.T().Helper()
	shared, err := config.LoadShared(l.in.file)
	l.check(err)
	c, err := l.in.comparePools(l.Context(), l.Nodes[0], statusOf(l.Context(), l.Nodes[0]), shared)
	l.check(err)
	return c
}

// rerun corrects and awaits the pools, and is interrupted after a minute and a half. The output, which must have some parts, ends with
// the error or "finished".
func (l *firstLaunch) rerun(parts ...string) string {
	l.T().Helper()
	ctx, cancel := context.WithTimeout(l.Context(), 90*time.Second)
	defer cancel()
	out := &stepText{states: map[string]string{}}
	l.in.steps = out
	c := l.compare()
	fmt.Fprintln(out, strings.Join(c.skipped, "\n"))
	l.check(l.in.correctPools(ctx, l.Nodes[0], c))
	if err := (&waiter{invocation: l.in, member: l.Nodes[0]}).awaitPools(ctx); err != nil {
		failure(err).Report(out, false)
	} else {
		out.WriteString("finished")
	}

	l.T().Log(out.String())
	for _, part := range parts {
		if !strings.Contains(out.String(), part) {
			l.T().Errorf("the output lacks %q", part)
		}
	}
	return out.String()
}

// wantNoRollback checks that nothing advises or performs a rollback, because no generation has served.
func (l *firstLaunch) wantNoRollback(out string) {
	l.T().Helper()
	for _, command := range []string{"status", "rollout status shop", "events shop"} {
		stdout, stderr, _ := l.Try(strings.Fields(command)...)
		out += stdout + stderr
	}
	checkCount(l.T(), out, "doproxy rollback", 0)
	if stdout, _, code := l.Try("rollback", "shop", "--dry-run"); code == 0 {
		l.T().Errorf("a rollback is accepted, want none: %s", stdout)
	}
}

func crashing(log string) dosim.Behaviour {
	return dosim.Behaviour{Container: dosim.ContainerBehaviour{ExitCode: 1, Log: log}}
}

var onAnotherPort = dosim.Behaviour{NoApp: true, Container: dosim.ContainerBehaviour{Listens: netip.MustParseAddrPort("0.0.0.0:3000")}}

const rerunFix = "or the files that it names, and run the same command again"

//test:schedule background
func TestMistakesAreCorrectedInTurn(t *testing.T) {
	runFirstLaunch(t, shopFile+linkedWorker, crashing("wrong password"), func(l *firstLaunch) {
		l.wantNoRollback(l.rerun("wrong password", rerunFix))

		time.Sleep(40 * time.Second) // the pool tries again while the user edits
		l.script("v2", onAnotherPort)
		l.edit("v1", "v2")
		l.edit("wrong", "right")
		out := l.rerun("listens on 0.0.0.0:3000, not on port 8080", "press Ctrl-C", rerunFix)
		checkCount(l.T(), out, "wrong password", 0)
		l.wantNoRollback(out)

		l.script("v3", crashing("missing table"))
		l.edit("v2", "v3")
		out = l.rerun("missing table", rerunFix)
		checkCount(l.T(), out, "fails its health check", 0)
		l.wantNoRollback(out)

		l.edit("v3", "v4")
		out = l.rerun("finished")
		checkCount(l.T(), out, "missing table", 0)
		checkCount(l.T(), out, "skipped", 0)
		l.AwaitServing("shop", 2)
	})
}

//test:schedule background
func TestLinkedWorkerIsCorrectedWithApply(t *testing.T) {
	const applyFix = "fix: correct the pool's file, and run `doproxy --context doproxy apply -f"
	worker := strings.Replace(linkedWorker, "template: {", "template: {tags: [jobs], ", 1)
	for name, source := range map[string]dosim.Behaviour{"source serves": {}, "source still starts": {NoApp: true}} {
		t.Run(name, func(t *testing.T) {
			runFirstLaunch(t, shopFile+worker, source, func(l *firstLaunch) {
				l.check(l.Cloud.SetBehaviour(l.Context(), dosim.Selector{Tag: "jobs"}, crashing("wrong password")))
				l.rerun("pool jobs: ", "wrong password", applyFix)
				if source.NoApp {
					return
				}

				l.edit("wrong", "right")
				l.rerun("pool shop is skipped, because it has already served", applyFix)

				l.check(l.Cloud.SetBehaviour(l.Context(), dosim.Selector{Tag: "jobs"}, dosim.Behaviour{}))
				l.Doproxy("apply", "-f", l.in.file)
				l.rerun("finished")
			})
		})
	}
}

//test:tier full
//test:schedule background
func TestCorrectionIgnoresTheOldFailure(t *testing.T) {
	slowCrashes := crashing("old error")
	slowCrashes.Container.CrashEvery = dosim.Duration(time.Hour)
	failedMigration := dosim.Behaviour{Container: dosim.ContainerBehaviour{ReleaseExitCode: 1, ReleaseLog: "old error"}}
	for name, test := range map[string]struct {
		text, want string
		v1         dosim.Behaviour
	}{
		"interrupted": {shopFile, "is not healthy yet", slowCrashes},
		"migration":   {strings.Replace(shopFile, "port:", "release_command: [migrate], port:", 1) + linkedWorker, "rollout resume shop", failedMigration},
		"canary":      {strings.Replace(shopFile, "min:", "rollout: {canary: {}}, min:", 1), "is not healthy yet", slowCrashes},
		"manual":      {strings.Replace(shopFile, "min:", "rollout: {start: manual}, min:", 1), "is not healthy yet", slowCrashes},
	} {
		t.Run(name, func(t *testing.T) {
			runFirstLaunch(t, test.text, test.v1, func(l *firstLaunch) {
				l.rerun("old error", test.want)
				l.edit("v1", "v2")
				if name == "manual" {
					l.wantNoRollback(l.rerun("rollout resume shop"))
					l.Doproxy("rollout", "resume", "shop", "--no-wait")
				}
				checkCount(l.T(), l.rerun("finished"), "old error", 0)
			})
		})
	}
}

//test:tier full
//test:schedule background
func TestCorrectionSkipsPoolsOfOtherCommands(t *testing.T) {
	secrets := filepath.Join(t.TempDir(), "secrets")
	if err := os.WriteFile(secrets, []byte("DB=rotated\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{
		"deploy shop shop:v3 --no-wait", "scale shop=3 --no-wait", "secret set shop --no-wait -f " + secrets, "pause shop",
	} {
		runFirstLaunch(t, shopFile, dosim.Behaviour{NoApp: true}, func(l *firstLaunch) {
			l.Doproxy(strings.Fields(command)...)
			l.wantSkipped("pool shop is skipped, because another command has changed it")
		})
	}
}

func (l *firstLaunch) wantSkipped(messages ...string) {
	l.T().Helper()
	l.edit("v1", "v2")
	c := l.compare()
	for _, message := range messages {
		checkCount(l.T(), strings.Join(c.skipped, "\n"), message, 1)
	}
	if len(c.requests) > 0 {
		l.T().Errorf("got the requests %v, want none", c.requests)
	}
}

//test:tier full
//test:schedule background
func TestCorrectionSkipsPoolThatServedBetweenRuns(t *testing.T) {
	runFirstLaunch(t, shopFile, dosim.Behaviour{}, func(l *firstLaunch) {
		l.AwaitServing("shop", 2)
		l.script("v1", crashing("the database is down"))
		for _, d := range l.State().PoolDroplets("shop") {
			l.check(l.DeleteDroplet(int(d.ID)))
		}
		l.Await("no droplet serves", func() error {
			if p := statusOf(l.Context(), l.Nodes[0]).GetPools()[0]; p.GetServing() > 0 {
				return fmt.Errorf("%s has %d", p.GetName(), p.GetServing())
			}
			return nil
		})
		l.text += linkedWorker
		l.wantSkipped("shop is skipped, because it has already served", "jobs is skipped, because this launch did not create it", "web is not in")
		l.rerun("fix: correct the pool's file, and run `doproxy --context doproxy apply -f")
	})
}

//test:tier full
//test:schedule background
func TestCorrectionKeepsADeployDuringThePrompt(t *testing.T) {
	runFirstLaunch(t, shopFile, dosim.Behaviour{NoApp: true}, func(l *firstLaunch) {
		l.edit("v1", "v2")
		c := l.compare()
		l.Doproxy("deploy", "shop", "shop:v3", "--no-wait")
		l.in.steps = stepLog{l.T()}
		if err := l.in.correctPools(l.Context(), l.Nodes[0], c); err == nil {
			l.T().Error("the correction succeeded, want a conflict")
		}
		if got := l.State().Pools.Get("shop").Template.Container.Image; got != "shop:v3" {
			l.T().Errorf("got the image %s, want shop:v3", got)
		}
	})
}

//test:tier full
//test:schedule background
func TestCorrectionReachesAWorkerThatRuns(t *testing.T) {
	runFirstLaunch(t, shopFile+linkedWorker, dosim.Behaviour{}, func(l *firstLaunch) {
		l.check(l.Cloud.SetBehaviour(l.Context(), dosim.Selector{Tag: "shop", UserData: "shop:v1"}, onAnotherPort))
		l.rerun("jobs: 1 of 1", "not on port 8080")

		l.script("v2", crashing("missing table"))
		l.edit("v1", "v2")
		checkCount(l.T(), l.rerun("pool jobs is skipped", "missing table", rerunFix), "rollback", 0)
		time.Sleep(time.Minute)

		l.edit("v2", "v3")
		l.rerun("finished")
		l.Doproxy("rollout", "status", "jobs", "--watch")
		if got := l.State().Pools.Get("jobs").Template.Container.Image; got != "shop:v3" {
			l.T().Errorf("the worker has the image %s, want shop:v3", got)
		}
	})
}
