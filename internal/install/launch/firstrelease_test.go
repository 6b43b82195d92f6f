package launch

import (
	"cmp"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
)

// judge corrects the pools and awaits their verdicts. It checks the exit code, and parts of the output.
func (l *firstLaunch) judge(exit int, parts ...string) {
	l.T().Helper()
	l.rerun("finished")
	out := &stepText{states: map[string]string{}}
	l.in.steps = out
	w := &waiter{invocation: l.in, member: l.Nodes[0]}
	got := 0
	if err := cmp.Or(w.awaitVerdicts(l.Context()), w.failingError()); err != nil {
		failure(err).Report(out, false)
		got = failure(err).Exit
	}

	text := out.String() + strings.Join(w.unverified, "\n")
	l.T().Log(text)
	if got != exit {
		l.T().Errorf("got exit code %d, want %d", got, exit)
	}
	for _, part := range parts {
		if !strings.Contains(text, part) {
			l.T().Errorf("the output lacks %q", part)
		}
	}
}

//test:schedule background
func TestLaunchMustPassItsChecks(t *testing.T) {
	file := strings.Replace(shopFile, "backend: {", "rollout: {checks: [{path: /orders}]}, backend: {health_path: /health, ", 1)
	broken := dosim.Behaviour{ErrorRate: 1}
	runFirstLaunch(t, file, broken, func(l *firstLaunch) {
		l.judge(cli.ExitRefused, "waiting until", "fails a declared check", "/orders", rerunFix)
		l.judge(cli.ExitRefused, "/orders")

		l.script("v2", broken)
		l.edit("v1", "v2")
		l.judge(cli.ExitRefused, "/orders", rerunFix)

		l.script("v2", dosim.Behaviour{})
		l.judge(0, "the declared checks passed")
		l.wantSkipped("it has already served")
	})
}

//test:schedule background
func TestLaunchFailsForAFailingPoolEachTime(t *testing.T) {
	file := strings.Replace(shopFile, "backend: {", "backend: {health_path: /health, https_only: true, ", 1)
	runFirstLaunch(t, file, dosim.Behaviour{ErrorRate: 1}, func(l *firstLaunch) {
		l.judge(cli.ExitRefused, "pool shop is failing", "status 500")

		if err := l.in.folder.change(func(r *record) { r.Unfinished = nil }); err != nil {
			l.T().Fatal(err)
		}
		w := &waiter{invocation: l.in, member: l.Nodes[0]}
		if err := cmp.Or(w.awaitVerdicts(l.Context()), w.failingError()); !isFailingPool(err) {
			l.T().Errorf("a later launch: got %v, want a failing pool", err)
		}
	})
}
