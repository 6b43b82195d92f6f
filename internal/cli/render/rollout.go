package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Values of the API's fields.
const (
	phaseComplete     = "complete"
	phaseCanary       = "canary"
	pausedManualStart = "manual-start"
)

// measures are the figures of a canary beside those of the other droplets.
func (st style) measures(a *doproxyv1.CanaryAnalysis) []string {
	if len(a.GetMeasures()) == 0 {
		return nil
	}
	table := strings.TrimSuffix(st.table(time.Time{}, tableOf(a.GetMeasures(), view.MeasureColumns), true), "\n")
	return append([]string{""}, strings.Split("  "+strings.ReplaceAll(table, "\n", "\n  "), "\n")...)
}

// rolloutText is where a rollout stands, for `doproxy rollout status`.
func rolloutText(st style, now time.Time, m *doproxyv1.WatchRolloutResponse) string {
	m = cleaned(m)
	r, v := m.GetRollout(), operationView{api.RolloutOperation(m)}
	var b strings.Builder
	line := func(paint func(string) string, text string) { b.WriteString(paint(wrap(text, st.width, "  ")) + "\n") }
	same := func(s string) string { return s }
	switch {
	case r.GetPhase() == phaseComplete:
		line(same, view.RolloutOutcome(r))
	case st.terminal:
		lines := v.lines(st, now, now.Sub(r.GetStartTime().AsTime()), "")
		for _, text := range lines[:len(lines)-1] { // the last one is empty
			b.WriteString(st.clip(text) + "\n")
		}
	default:
		line(same, v.plain())
		if v.reason() != "" {
			line(same, v.title()+": held up: "+v.reason())
		}
		for _, text := range st.measures(r.GetAnalysis()) {
			b.WriteString(text + "\n")
		}
	}
	pool := view.RolloutPool(r)
	if r.GetPause() != nil && st.terminal {
		b.WriteString("\n")
		line(st.yellow, st.sign("▲", "!")+" Paused: "+api.RolloutPauseText(r.GetPause())+". Continue with `doproxy rollout resume "+pool+"`.")
	}
	if r.GetStallTime() != nil {
		line(st.yellow, fmt.Sprintf("%s %s: stalled since %s: see docs/troubleshooting.md#a-rollout-is-stuck.", st.sign("▲", "!"),
			pool, stamp(r.GetStallTime())))
	}
	if r.GetProtected() > 0 {
		line(same, view.KeptText(r))
	}
	return b.String()
}

// rolledOutText is the last line about a rollout that is complete.
func rolledOutText(st style, r *doproxyv1.Rollout) string {
	r = cleaned(r)
	if view.IsUntried(r) {
		return wrap(view.RolloutOutcome(r)+".", st.width, "  ") + "\n"
	}
	text := fmt.Sprintf("Success: %s is rolled out: generation %d, %s.\n", view.RolloutPool(r), r.GetGeneration(),
		counted(r.GetUpdated(), "droplet"))
	if r.GetProtected() == 0 {
		return text
	}
	if r.GetUpdated() == 0 {
		text = view.RolloutOutcome(r) + ".\n"
	}
	return text + wrap(view.KeptText(r), st.width, "  ") + "\n"
}

// steeredText says what a request did to a rollout, or would do.
func steeredText(st style, verb, pool string, done steering, dryRun bool) string {
	generation := done.rollout.GetGeneration()
	var text string
	switch verb {
	case "pause":
		text = fmt.Sprintf("%s: the rollout of generation %d %s until `doproxy rollout resume %s`.\n", pool, generation,
			either(dryRun, "would be paused", "is paused"), pool)
	case "resume":
		text = fmt.Sprintf("%s: the rollout of generation %d %s.\n", pool, generation, either(dryRun, "would continue", "continues"))
	case "promote":
		text = fmt.Sprintf("%s: the canary of generation %d %s.\n", pool, generation, either(dryRun, "would be promoted", "is promoted"))
	case "undo":
		text = fmt.Sprintf("%s: generation %d %s the template of generation %d again\n", pool, generation, either(dryRun, "would have", "has"),
			done.restored)
		text += changesText(st, done.changes)
	case "restart":
		text = fmt.Sprintf("%s: generation %d %s all droplets, using the same template.\n", pool, generation,
			either(dryRun, "would replace", "replaces"))
	}
	return text + st.text(view.RolloutForecastText(done.forecast))
}
