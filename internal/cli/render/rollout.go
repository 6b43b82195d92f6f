package render

import (
	"fmt"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Values of the API's fields.
const (
	phaseComplete     = "complete"
	phaseCanary       = "canary"
	triggerUndo       = "undo"
	verdictPassed     = "passed"
	verdictFailed     = "failed"
	PausedManualStart = "manual-start"
)

// canaryMetrics compares a canary's metrics with those of the other droplets.
func canaryMetrics(st output.Style, a *doproxyv1.CanaryAnalysis) []string {
	if len(a.GetMeasures()) == 0 {
		return nil
	}
	table := strings.TrimSuffix(st.Table(time.Time{}, output.TableOf(a.GetMeasures(), view.MeasureColumns), true), "\n")
	return append([]string{""}, strings.Split("  "+strings.ReplaceAll(table, "\n", "\n  "), "\n")...)
}

// RolloutText formats the output of `doproxy rollout status`.
func RolloutText(st output.Style, now time.Time, m *doproxyv1.WatchRolloutResponse) string {
	m = output.Sanitized(m)
	r, v := m.GetRollout(), OperationView{api.RolloutOperation(m)}
	var b strings.Builder
	line := func(paint func(string) string, text string) {
		b.WriteString(paint(output.Wrap(text, st.Width, "  ")) + "\n")
	}
	same := func(s string) string { return s }
	switch {
	case r.GetPhase() == phaseComplete:
		line(same, view.RolloutOutcome(r))
		b.WriteString(unverifiedText(st, r) + EvidenceText(st, r.GetEvidence()))
	case st.Terminal:
		lines := v.Lines(st, now, now.Sub(r.GetStartTime().AsTime()), "")
		for _, text := range lines[:len(lines)-1] { // the last one is empty
			b.WriteString(st.Clip(text) + "\n")
		}
	default:
		line(same, v.Plain())
		if wait := v.Waiting(now); wait != "" {
			line(same, v.Subject()+": "+wait)
		}
		if v.Reason() != "" {
			line(same, v.Subject()+": held up: "+v.Reason())
		}
		for _, text := range canaryMetrics(st, r.GetAnalysis()) {
			b.WriteString(text + "\n")
		}
	}
	pool := view.RolloutPool(r)
	if f := r.GetStartFailure(); f != nil {
		line(st.Red, pool+": "+f.GetMessage())
		for _, text := range f.GetLog() {
			b.WriteString(output.LogLine(text))
		}
	}
	if fix := api.ReleaseFix(pool, r.GetReleaseCommandState()); fix != "" {
		line(same, "  fix: "+fix)
	} else if r.GetPause() != nil && st.Terminal {
		b.WriteString("\n")
		advice := prose.Capitalize(api.RolloutPauseFix(pool, r.GetPause()))
		line(st.Yellow, st.Symbol("▲", "!")+" Paused: "+api.RolloutPauseText(r.GetPause())+". "+advice+".")
	}
	if r.GetStallTime() != nil {
		line(st.Yellow, fmt.Sprintf("%s %s: stalled since %s: see `doproxy help docs/troubleshooting.md#a-rollout-is-stuck`.",
			st.Symbol("▲", "!"),
			pool, view.Stamp(r.GetStallTime())))
	}
	if r.GetProtected() > 0 {
		line(same, view.KeptText(r))
	}
	if r.GetLock() != nil {
		line(st.Yellow, LockText(r, "is"))
	}
	return b.String()
}

// LockText describes the lock of a rollout's pool, which must have one. verb is "is" or "would be".
func LockText(r *doproxyv1.Rollout, verb string) string {
	return fmt.Sprintf("%s: the pool %s %s. Other callers cannot deploy until `doproxy rollout resume %[1]s`.",
		view.RolloutPool(r), verb, api.LockFromProto(r.GetLock()))
}

// UnverifiedWarning returns a warning if the guard has no evidence that a release works, and otherwise "".
func UnverifiedWarning(r *doproxyv1.Rollout) string {
	switch g := r.GetGuard(); {
	case g == nil, g.GetVerdict() == verdictPassed:
		return ""
	case g.GetVerdict() == verdictFailed:
		return "release was failing when it completed: " + g.GetMessage()
	}
	return "release is unverified: " + r.GetGuard().GetMessage()
}

// unverifiedText is UnverifiedWarning as a sentence.
func unverifiedText(st output.Style, r *doproxyv1.Rollout) string {
	warning := UnverifiedWarning(r)
	if warning == "" {
		return ""
	}
	return st.Yellow(output.Wrap("The "+warning+".", st.Width, "  ")) + "\n"
}

// RolledOutText returns the final message for a complete rollout. It names the image, if there is one. The text for a terminal omits
// UnverifiedWarning, which belongs on standard error.
func RolledOutText(st output.Style, r *doproxyv1.Rollout, image string) string {
	r = output.Sanitized(r)
	if view.IsUntried(r) || r.GetState() == string(release.Replaced) {
		return output.Wrap(view.RolloutOutcome(r)+".", st.Width, "  ") + "\n"
	}

	pool, droplets := view.RolloutPool(r), view.Counted(r.GetUpdated(), "droplet")
	text := fmt.Sprintf("%s is rolled out: generation %d, %s.", pool, r.GetGeneration(), droplets)
	if image != "" {
		text = fmt.Sprintf("%s runs %s on %s.", pool, output.Sanitize(image), droplets)
	}
	if r.GetGuard().GetVerdict() != verdictFailed {
		text = "Success: " + text
	}
	text = WithEvidence(st, st.Wrap(text)+"\n", r.GetEvidence())
	if !st.Terminal {
		text += unverifiedText(st, r)
	}

	if r.GetProtected() == 0 {
		return text
	}
	if r.GetUpdated() == 0 {
		text = view.RolloutOutcome(r) + ".\n"
	}
	return text + output.Wrap(view.KeptText(r), st.Width, "  ") + "\n"
}
