package cli

import (
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// ForecastText says in sentences what would come of a request, by the answer to its dry run.
func ForecastText(answer proto.Message) []string {
	var text string
	switch m := answer.(type) {
	case *doproxyv1.ScalePoolResponse:
		text = scaleText(style{}, m, true) + forecastText(style{}, m.GetForecast())
	case *doproxyv1.DrainNodeResponse:
		text = drainForecast(style{}, nodeID(m.GetNode().GetName()), cleaned(m))
	case *doproxyv1.UndoRolloutResponse:
		text = changesText(style{}, m.GetChanges()) + view.RolloutForecastText(m.GetForecast())
	case *doproxyv1.ConfirmScaleInResponse:
		for _, c := range m.GetConditions() {
			text += c.GetMessage() + ": " + strings.Join(hostnames(c.GetHeldDroplets()), ", ") + "\n"
		}
	}
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
}
