package dev

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// An agent that somebody started again, as the cluster says, names its file by a path from the folder where it was typed.
func TestRunsWithARelativePath(t *testing.T) {
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "dev/lb-1"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "dev/lb-1/doproxy.yml"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for word, want := range map[string]bool{"dev/lb-1/doproxy.yml": true, "--config=dev/lb-1/doproxy.yml": true, "dev/lb-2/doproxy.yml": false} {
		cmd := exec.Command("sh", "-c", "echo; read line", word)
		cmd.Dir = dir
		input, err := cmd.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		output, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		if _, err := output.Read(make([]byte, 1)); err != nil { // only then is its command line there
			t.Fatal(err)
		}
		if got := runs(cmd.Process.Pid, filepath.Join(dir, "dev")+"/"); got != want {
			t.Errorf("%s: %t", word, got)
		}
		input.Close()
		_ = cmd.Wait()
	}
}

// A terminal that has the variables of an ended cluster can start the next one.
func TestWithoutCluster(t *testing.T) {
	if got := withoutCluster([]string{"HOME=/root", "DOPROXY_API_TOKEN=old", "DOPROXY_SERVER=lb-1:7475"}); len(got) != 1 || got[0] != "HOME=/root" {
		t.Errorf("%q", got)
	}
}
