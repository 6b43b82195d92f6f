package agent

import (
	"os"
	"path/filepath"
	"testing"
)

func TestSystemStateSurvivesTheStopSignal(t *testing.T) {
	const killedOnce = `#!/bin/sh
if [ ! -e "$0.ran" ]; then : >"$0.ran"; kill -TERM $$; fi
echo stopping; exit 1`
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "systemctl"), []byte(killedOnce), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)

	if got := readSystemState(t.Context()); got != "stopping" {
		t.Errorf("got the state %q, want stopping", got)
	}
}
