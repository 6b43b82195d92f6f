package app

import (
	"bytes"
	"encoding/json"
	"io"
	"testing"

	"github.com/doproxy/doproxy/internal/cli"
)

func TestSchemaCommand(t *testing.T) {
	for name, want := range map[string]int{"pools": cli.ExitOK, "config": cli.ExitOK, "pool": cli.ExitUsage} {
		var out bytes.Buffer
		root := Command("")
		root.SetOut(&out)
		root.SetErr(io.Discard)
		if code := cli.Execute(t.Context(), root, []string{"schema", name}); code != want || json.Valid(out.Bytes()) != (want == cli.ExitOK) {
			t.Errorf("%s: exit code %d, %.80s", name, code, &out)
		}
	}
}
