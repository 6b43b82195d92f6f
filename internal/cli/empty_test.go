package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A variable that is not set widens nothing: no flag and no argument of any command takes an empty text for all, for ever or
// the usual cluster.
func TestNothingMeansAll(t *testing.T) {
	b := newBench(t)
	refused := func(args ...string) {
		t.Helper()
		if got := b.run(args...); got.exit != ExitUsage || !strings.Contains(got.err, "empty") {
			t.Errorf("%q: exit %d:\n%s", args, got.exit, got.err)
		}
	}
	for _, command := range []string{"pause", "resume", "confirm", "delete", "scale", "protect", "node drain", "events", "store get"} {
		refused(append(strings.Fields(command), "")...)
	}
	refused("token", "create", "--name", "p", "--role", "viewer", "--pool", "web,")
	root := newRoot(Options{})
	count := 0
	var walk func(*cobra.Command)
	walk = func(cmd *cobra.Command) {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if kind := f.Value.Type(); kind != "string" && kind != "stringSlice" || slices.Contains(mayBeEmpty, f.Name) {
				return
			}
			count++
			refused(append(strings.Fields(cmd.CommandPath())[1:], "--"+f.Name, "")...)
		})
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
	}
	walk(root)
	if count < 20 || len(b.fake.calls) > 0 || len(b.fake.tokens) > 0 {
		t.Errorf("%d flags were tried, and the node was called: %v", count, b.fake.calls)
	}
}
