package render

import (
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
		text = ScaleText(output.Style{}, m, true) + output.WarningLines(PoolWarnings(m.GetPool())) +
			ForecastText(output.Style{}, m.GetForecast())
	case *doproxyv1.DrainNodeResponse:
		text = DrainForecast(output.Style{}, output.NodeID(m.GetNode().GetName()), output.Sanitized(m))
	case *doproxyv1.UndoRolloutResponse:
		text = output.WarningLines(RollbackWarnings(m)) + ChangesText(output.Style{}, m.GetChanges()) +
			view.RolloutForecastText(m.GetForecast())
	case *doproxyv1.ConfirmScaleInResponse:
		for _, c := range m.GetConditions() {
			text += c.GetMessage() + ": " + strings.Join(view.IDs(c.GetHeldDroplets()), ", ") + "\n"
		}
	}
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
}

// RollbackWarnings returns what a rollback brings back, in the form of PoolWarnings.
func RollbackWarnings(m *doproxyv1.UndoRolloutResponse) []string {
	return PoolWarnings(&doproxyv1.Pool{Name: output.PoolName(view.RolloutPool(m.GetRollout())), Warnings: m.GetWarnings()})
}
