package cli

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestRolloutText(t *testing.T) {
	judged := rollingOut("canary", 1)
	judged.Analysis = &doproxyv1.CanaryAnalysis{Verdict: "pending", Measures: []*doproxyv1.CanaryMeasure{
		{Name: "errors", Stable: 0.005, Canary: 0.0123, Verdict: "pending", StableRequests: 4120, CanaryRequests: 406},
		{Name: "response-time-p50", Stable: 12.4, Canary: 11.9, Verdict: "passed", StableRequests: 4120, CanaryRequests: 406}}}
	waiting := rollingOut("progressing", 7)
	waiting.Pause = &doproxyv1.RolloutPause{Reason: "request", Message: "errors in the log"}
	kept := rollingOut("complete", 9)
	kept.Outdated, kept.Protected, kept.ProtectedDroplets = 1, 1, []string{"pools/web/droplets/web-3"}
	held := &doproxyv1.Condition{Type: "pool.backoff", Message: "DigitalOcean: the image debian-13-x64 is not in this region", Fix: "change template.image"}
	for name, st := range styles {
		if name == "color" {
			continue
		}
		text := ""
		for _, m := range []*doproxyv1.WatchRolloutResponse{watched(rollingOut("progressing", 7), held), watched(judged), watched(waiting), watched(kept)} {
			text += render.RolloutText(st, epoch, m) + "----\n"
		}
		text += st.Table(epoch, output.TableOf(threeGenerations(), view.GenerationColumns), true) + "----\n" + st.Text(view.RolloutForecastText(tenReplaced()))
		golden(t, "rollout-"+name+".txt", text)
		for line := range strings.Lines(text) {
			if n := len([]rune(strings.TrimSuffix(line, "\n"))); n > st.Width {
				t.Errorf("%s: a line of %d columns: %s", name, n, line)
			}
		}
	}
	want := "Would not replace any droplets. 2 droplets are protected and would keep their old template.\n"
	if got := render.ForecastText(output.Style{}, &doproxyv1.Forecast{Rollout: &doproxyv1.RolloutForecast{Protected: 2}}); !strings.HasPrefix(got, want) {
		t.Errorf("the forecast is %swant %s", got, want)
	}
	text := ""
	for _, m := range []*doproxyv1.WatchRolloutResponse{watched(rollingOut("progressing", 7), held), watched(judged), watched(waiting), watched(kept)} {
		text += render.RolloutText(output.Style{}, epoch, m) + "----\n"
	}
	for _, g := range threeGenerations() {
		text += view.GenerationLine(g)
	}
	golden(t, "rollout-plain.txt", text)
}

// Whoever waits for a rollout learns in words and by the exit code how it ended.
func TestRolloutEnds(t *testing.T) {
	paused, stalled := rollingOut("canary", 1), rollingOut("progressing", 7)
	paused.Pause = &doproxyv1.RolloutPause{Reason: "inconclusive"}
	stalled.StallTime = past(time.Minute)
	old := rollingOut("progressing", 0)
	old.Pause, old.PhaseTime = &doproxyv1.RolloutPause{Reason: "request"}, past(time.Hour)
	untouched := rollingOut("complete", 0)
	untouched.Protected, untouched.ProtectedDroplets = 2, []string{"pools/web/droplets/web-3", "pools/web/droplets/web-4"}
	same := proto.CloneOf(old) // a paused rollout, and then the former template again
	same.PhaseTime, same.UndoGeneration = past(0), 0
	condition := &doproxyv1.Condition{Type: "pool.backoff", Message: "the limit of 50 droplets is reached"}
	for name, test := range map[string]struct {
		args   []string
		course []*doproxyv1.WatchRolloutResponse
		err    error
		exit   int
		want   string
	}{
		"done": {args: []string{"status", "web", "--watch"},
			course: []*doproxyv1.WatchRolloutResponse{watched(rollingOut("progressing", 7)), watched(rollingOut("complete", 10))},
			want:   "web: generation 4 is rolled out, 10 droplets\n"},
		"done, but for one that was protected": {args: []string{"status", "web", "--watch"},
			course: []*doproxyv1.WatchRolloutResponse{watched(rollingOut("complete", 9))},
			want:   "web: generation 4 is rolled out, 9 droplets. 1 droplet is outdated: `doproxy rollout restart web` replaces them"},
		"waits": {args: []string{"status", "web", "--watch"}, course: []*doproxyv1.WatchRolloutResponse{watched(paused)}, exit: ExitRefused,
			want: "the canary analysis timed out without a verdict\n  fix: continue with `doproxy rollout promote web`, or try the analysis again with `doproxy rollout resume web`"},
		"waits, and has nothing to undo": {args: []string{"status", "web", "--watch"}, course: []*doproxyv1.WatchRolloutResponse{watched(same)}, exit: ExitRefused,
			want: "it was paused manually\n  fix: continue with `doproxy rollout resume web`\n$"},
		"waits, and can be undone": {args: []string{"status", "web", "--watch"}, course: []*doproxyv1.WatchRolloutResponse{watched(old)}, exit: ExitRefused,
			want: "`doproxy rollout resume web`\n  fix: or roll back with `doproxy rollback web`\n$"},
		"stalls": {args: []string{"status", "web", "--watch"}, course: []*doproxyv1.WatchRolloutResponse{watched(stalled, condition)}, exit: ExitTimeout,
			want: "updated 7/10, starting 1, outdated 3, leaving 1: the limit of 50 droplets is reached"},
		"overtaken": {args: []string{"status", "web", "--watch"}, course: []*doproxyv1.WatchRolloutResponse{watched(rollingOut("canary", 1))},
			err: refusal(codes.Aborted, api.ReasonOverridden, "the canary was worse", "", ""), exit: ExitStale, want: "the canary was worse"},
		"resume": {args: []string{"resume", "web"},
			course: []*doproxyv1.WatchRolloutResponse{watched(rollingOut("complete", 10))}, want: "web: the rollout of generation 4 continues.\nSuccess: web is rolled out"},
		"only protected": {args: []string{"restart", "web"}, course: []*doproxyv1.WatchRolloutResponse{watched(untouched)},
			want: "\nweb: generation 4 has replaced no droplet.\nweb: web-3 and web-4 are protected and keep their old template. " +
				"After `doproxy droplet unprotect web-3 web-4`, `doproxy rollout restart web` replaces them too.\n"},
		"undo":           {args: []string{"undo", "web", "--no-wait"}, want: "web: generation 4 has the template of generation 3 again\n  image: debian-13-x64 → debian-12-x64\n"},
		"undo, only dry": {args: []string{"undo", "web", "--dry-run"}, want: "Would replace 10 droplets, at most 3 at a time, after a canary of 1.\nThe rollout costs up to $0.0268 an hour more while it runs, and $0.0893 an hour more afterwards.\n"},
		"restart":        {args: []string{"restart", "web"}, course: []*doproxyv1.WatchRolloutResponse{watched(rollingOut("complete", 10))}, want: "replaces all droplets, using the same template.\nSuccess"},
		"promote":        {args: []string{"promote", "web", "--no-wait"}, want: "web: the canary of generation 4 is promoted.\n"},
		"pause":          {args: []string{"pause", "web", "--reason", "lunch"}, want: "web: the rollout of generation 4 is paused until `doproxy rollout resume web`.\n"},
		"as JSON":        {args: []string{"undo", "web", "--no-wait", "-o", "json"}, want: `"dry_run": false,`},
		"a bad number":   {args: []string{"undo", "web", "--to", "-1"}, exit: ExitUsage, want: "--to -1: must be a generation"},
		"undo to none": {args: []string{"undo", "web", "--to", "0"}, exit: ExitUsage, want: "--to 0: must be a generation listed by " +
			"`doproxy rollout history web`"},
		"promote none": {args: []string{"promote", "web", "--generation", "0"}, exit: ExitUsage, want: "--generation 0: must be a generation"},
		"follow none":  {args: []string{"status", "web", "--generation", "0"}, exit: ExitUsage, want: "--generation 0: must be a generation"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			b.fake.rollout.course, b.fake.rollout.err, b.fake.rollout.answer = test.course, test.err, rollingOut("progressing", 0)
			got := b.run(append([]string{"rollout"}, test.args...)...)
			if text := got.out + got.err + "$"; got.exit != test.exit || !strings.Contains(text, test.want) { // $ is the end
				t.Errorf("exit %d, want %d:\n%s%s\nwant %s", got.exit, test.exit, got.out, got.err, test.want)
			}
		})
	}
}

// What is wrong with droplets is beside them, and counted in the status.
func TestDropletsThatDoNotWork(t *testing.T) {
	b := newBench(t)
	b.fake.droplets[0].Outdated = true
	b.fake.droplets[1].UnhealthyTime, b.fake.droplets[1].Ejection = past(time.Minute), &doproxyv1.Ejection{Reason: "it answers with errors"}
	p := b.fake.pools[0]
	p.ActiveRollout, p.Unhealthy, p.Ejected = rollingOut("progressing", 7), 1, 1
	if got := b.run("print").out; !strings.Contains(got, ", outdated)") || !strings.Contains(got, ", unhealthy, ejected)") {
		t.Errorf("print gave\n%s", got)
	}
	want := "web: rollout of generation 4 progressing, updated 7/10, starting 1, outdated 3, leaving 1; unhealthy 1; ejected 1\n"
	for _, command := range []string{"status", "pools"} {
		if got := b.run(command).out; !strings.Contains(got, want) {
			t.Errorf("%s gave\n%swant\n%s", command, got, want)
		}
	}
	if notes := view.PoolNotes(epoch, newFake().pools[0], nil); notes != "" {
		t.Errorf("a pool where all is well: %q", notes)
	}
}
