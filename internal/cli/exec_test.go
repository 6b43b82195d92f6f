package cli

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// AnnounceCommand chooses a droplet that is not listed, so that the CLI stops before it runs ssh.
func (f *fake) AnnounceCommand(_ context.Context, req *doproxyv1.AnnounceCommandRequest) (*doproxyv1.AnnounceCommandResponse, error) {
	return &doproxyv1.AnnounceCommandResponse{Droplet: cmp.Or(req.GetDroplet(), "unlisted-1")}, nil
}

func TestExecNamesTheChosenDroplet(t *testing.T) {
	const notice = "running on droplet unlisted-1"
	for line, want := range map[string]bool{
		"exec web -- true":                      true,
		"exec web --droplet unlisted-1 -- true": false,
		"run web -- true":                       false,
	} {
		got := newBench(t).run(strings.Fields(line)...)
		if strings.Contains(got.err, notice) != want {
			t.Errorf("doproxy %s: got %q, want the notice: %t", line, got.err, want)
		}
		if got.out != "" {
			t.Errorf("doproxy %s: got the output %q, want none", line, got.out)
		}
	}
}

func TestFailedRunExplainsAnAssignment(t *testing.T) {
	const notice = "no shell sets NAME: to set it, start the command with `env NAME=...`"
	for line, want := range map[string]bool{
		"run web -- NAME=1 /app":     true,
		"run web -- env NAME=1 /app": false,
		"run web -- --level=1":       false,
	} {
		if got := newBench(t).run(strings.Fields(line)...).err; strings.Contains(got, notice) != want {
			t.Errorf("doproxy %s: got %q, want the notice: %t", line, got, want)
		}
	}
}

func TestRunWithoutSSHNamesJobRun(t *testing.T) {
	dir := t.TempDir()
	const ssh = "#!/bin/sh\necho 'Permission denied (publickey).' >&2\nexit 255\n"
	if err := os.WriteFile(filepath.Join(dir, "ssh"), []byte(ssh), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)

	const want = "without SSH, use `doproxy job run web -- COMMAND`"
	if got := newBench(t).run("run", "web", "--droplet", "auto-nginx-0", "--", "true").err; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q in it", got, want)
	}
}
