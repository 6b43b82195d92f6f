package clierr

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/output"
)

func TestCauseComesLastInATerminal(t *testing.T) {
	const message, fix = "doproxy: deploy web: it crashed\n", "  fix: retry\n"
	terminal := output.Style{Terminal: true, Width: 80}
	for _, test := range []struct {
		style output.Style
		lines int
		want  string
	}{
		{output.Style{}, 1, message + "  | panic\n" + fix},
		{terminal, 0, message + fix},
		{terminal, 1, message + fix + "\nFrom the log:\n  | panic\n"},
		{terminal, 50, "From the log:\n" + strings.Repeat("  | panic\n", 50) + "\n" + message + fix},
	} {
		log := strings.Repeat("panic\n", test.lines)
		cause := &api.Error{Code: codes.Aborted, Reason: api.ReasonOverridden, Message: "it crashed",
			Metadata: map[string]string{api.MetadataLog: log}}
		var got strings.Builder
		(&Failure{Op: "deploy web", Err: cause.GRPCStatus().Err(), Fix: []string{"retry"}, Style: test.style}).Report(&got, false)
		if got.String() != test.want {
			t.Errorf("got:\n%s\nwant:\n%s", got.String(), test.want)
		}
	}
}
