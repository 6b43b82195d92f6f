package render

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// DryRunLines describes a dry run's response in plain sentences, for the web UI.
func DryRunLines(answer proto.Message) []string {
	var text string
	switch m := answer.(type) {
	case *doproxyv1.ScalePoolResponse:
		text = scaleSentences(m) + view.Each(PoolWarnings(m.GetPool()), warningSentence) + ForecastText(output.Style{}, m.GetForecast())
	case *doproxyv1.DrainNodeResponse:
		text = DrainForecast(output.Style{}, output.NodeID(m.GetNode().GetName()), output.Sanitized(m))
	case *doproxyv1.UndoRolloutResponse:
		text = view.Each(RollbackWarnings(m), warningSentence) + view.Each(m.GetChanges(), changeSentence) +
			view.RolloutForecastText(m.GetForecast())
	case *doproxyv1.ConfirmScaleInResponse:
		for _, c := range m.GetConditions() {
			text += c.GetMessage() + ": " + strings.Join(view.IDs(c.GetHeldDroplets()), ", ") + "\n"
		}
	}
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
}

func scaleSentences(m *doproxyv1.ScalePoolResponse) string {
	pool := view.ID(m.GetPool().GetName())
	before := m.GetPreviousDesired()
	after := m.GetPool().GetDesired()

	text := fmt.Sprintf("The desired size of %s would stay at %s.\n", pool, view.Count(after, "droplet"))
	if after != before {
		verb := output.If(after > before, "grow", "shrink")
		text = fmt.Sprintf("%s would %s from %d to %s.\n", pool, verb, before, view.Count(after, "droplet"))
	}
	if o := m.GetOverride(); o != nil {
		text += fmt.Sprintf("The autoscaler can add droplets, but cannot go below %d until the override ends.\n", o.GetSize())
	}
	return text
}

func warningSentence(warning string) string { return "Warning: " + output.Sanitize(warning) + "\n" }

func changeSentence(c *doproxyv1.FieldChange) string {
	value := func(text string) string { return fieldValue(output.Style{}, view.ShortHashes(text), 0) }
	return fmt.Sprintf("`%s` would change from %s to %s.\n", view.Key(c.GetField()), value(c.GetBefore()), value(c.GetAfter()))
}

// RollbackWarnings returns what a rollback brings back, in the form of PoolWarnings.
func RollbackWarnings(m *doproxyv1.UndoRolloutResponse) []string {
	return PoolWarnings(&doproxyv1.Pool{Name: output.PoolName(view.RolloutPool(m.GetRollout())), Warnings: m.GetWarnings()})
}
