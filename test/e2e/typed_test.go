package e2e

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// try runs a script in the laptop's home directory, and returns its output and exit code.
func (l *laptop) try(script string) (output string, code int) {
	l.t.Helper()
	shell := *l
	shell.binary = "sh"
	shell.env = append(slices.Clone(l.env), "USER=root", "PATH="+filepath.Dir(program(l.t, "doproxy"))+":"+os.Getenv("PATH"))

	l.t.Log("$", script)
	output, _, err := shell.until("", 0, "-ec", "cd; "+script)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return output, exit.ExitCode()
	}
	if err != nil {
		l.t.Fatal(err)
	}
	return output, 0
}

// typed is try for a script that must succeed.
func (l *laptop) typed(script string) string {
	l.t.Helper()
	return l.wantExit(0, script)
}

func (l *laptop) wantExit(want int, script string) string {
	l.t.Helper()
	output, got := l.try(script)
	if got != want {
		l.t.Fatalf("%s: got the exit code %d, want %d", script, got, want)
	}
	return output
}

// typedAhead returns a terminal that has the answers to a program's questions.
func typedAhead(t testing.TB, answers string) *os.File {
	t.Helper()
	keys, terminal := openTerminal(t)
	if _, err := keys.WriteString(answers); err != nil {
		t.Fatal(err)
	}
	return terminal
}

func (l *laptop) wantIn(got, want string) {
	l.t.Helper()
	if !strings.Contains(got, want) {
		l.t.Errorf("got %s\nwant %q in it", got, want)
	}
}
