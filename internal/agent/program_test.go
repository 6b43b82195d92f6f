package agent

import (
	"os"
	"path/filepath"
	"testing"
)

// A program that was installed since the agent began is reported, with what the upgrade in the background waits for.
func TestReplacedProgram(t *testing.T) {
	dir := t.TempDir()
	installed, running, waits := filepath.Join(dir, "doproxy"), filepath.Join(dir, "running"), filepath.Join(dir, "waits")
	write := func(path, text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	check := func(step, wantMessage, wantFix string) {
		t.Helper()
		if message, fix := replacedProgram("lb-1", installed, running, waits); message != wantMessage || fix != wantFix {
			t.Errorf("%s: %q, fix %q", step, message, fix)
		}
	}
	write(installed, "1")
	if err := os.Link(installed, running); err != nil { // as /proc/self/exe leads to it
		t.Fatal(err)
	}
	check("it runs what is installed", "", "")
	if err := os.Remove(installed); err != nil {
		t.Fatal(err)
	}
	check("the package was removed", "", "")
	write(installed, "1")
	const replaced = "another version is installed on lb-1, but its agent still runs the previous one"
	check("copied by hand", replaced, "restart it with `doproxy node restart lb-1`")
	write(waits, "lb-2 is restarting\n")
	check("upgraded", replaced+"; the restart is waiting: lb-2 is restarting", "")
}
