package upgrade

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The responses of builds to `node install formats`, as shell commands.
const (
	withoutCommand = "exit 2"
	withoutLevel   = `echo '{"schema":1,"raft_log":1}'`
	belowMinLevel  = `echo '{"schema":1,"raft_log":1,"features":239}'`
	aa59ee90       = `echo '{"schema":1,"raft_log":1,"features":244}'`
)

// writeBuild writes a script that stands for a binary in dir, and returns its path.
func writeBuild(t *testing.T, dir, formats string) string {
	t.Helper()
	file := filepath.Join(dir, binaryName)
	if err := os.WriteFile(file, []byte("#!/bin/sh\n[ $1 = version ] && exit 0\n"+formats+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	return file
}

// TestUploadChecksLevels runs stage.sh as the first step of an upgrade and of its dry run does.
func TestUploadChecksLevels(t *testing.T) {
	for name, test := range map[string]struct {
		installed, release string
		want               error
	}{
		"both are supported":           {aa59ee90, aa59ee90, nil},
		"from a build without command": {withoutCommand, aa59ee90, errEarlierInstalled},
		"from a build without level":   {withoutLevel, aa59ee90, errEarlierInstalled},
		"from a lower level":           {belowMinLevel, aa59ee90, errEarlierInstalled},
		"to a build without command":   {aa59ee90, withoutCommand, errEarlierRelease},
		"to a lower level":             {aa59ee90, belowMinLevel, errEarlierRelease},
	} {
		dir := t.TempDir()
		writeBuild(t, dir, test.release)
		script := strings.ReplaceAll(stageScript, installedProgram, writeBuild(t, t.TempDir(), test.installed))
		stage := func(_ []byte, args ...string) ([]byte, error) {
			if args[0] == "probe" { // the node has the release
				return nil, nil
			}
			return exec.CommandContext(t.Context(), "sh", "-c", "echo '{welcome}'\n"+script, "sh", dir, binaryName, "", args[0]).Output()
		}
		if got := upload(stage, new(Release), func(string) {}); !errors.Is(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

// TestCompare: the formats alone tell a downgrade, also between builds of one level that have no commit time.
func TestCompare(t *testing.T) {
	current := CurrentFormats()
	build := func(level int) string {
		return fmt.Sprintf(`echo '{"schema":1,"raft_log":1,"features":%d,"defaults":%d}'`, level, len(changedDefaults))
	}
	for name, test := range map[string]struct {
		release string
		isOlder bool
		err     error
	}{
		"this version":    {release: build(current.Features)},
		"a newer version": {release: build(current.Features + 1)},
		"aa59ee90":        {release: fmt.Sprintf(`echo '{"schema":1,"raft_log":1,"features":%d}'`, current.Features), isOlder: true},
		"a lower level":   {release: belowMinLevel, err: errEarlierRelease},
		"no command":      {release: withoutCommand, err: errEarlierRelease},
	} {
		h := &host{dir: t.TempDir()}
		writeBuild(t, h.dir, test.release)
		if got, err := h.compare(t.Context(), false); got.Older != test.isOlder || !errors.Is(err, test.err) {
			t.Errorf("%s: got older %t and %v, want %t and %v", name, got.Older, err, test.isOlder, test.err)
		}
	}
}

// TestInstallerRejectsEarlierBuild: the installer checks too, because the CLI of aa59ee90 does not.
func TestInstallerRejectsEarlierBuild(t *testing.T) {
	h := &host{dir: t.TempDir()}
	if err := os.Rename(writeBuild(t, h.dir, belowMinLevel), h.file(previousName)); err != nil {
		t.Fatal(err)
	}
	writeBuild(t, h.dir, aa59ee90)
	if _, got := RunStep(t.Context(), h, StepCheck, Options{}, func(string) {}); !errors.Is(got, errEarlierInstalled) {
		t.Errorf("got %v, want %v", got, errEarlierInstalled)
	}
}
