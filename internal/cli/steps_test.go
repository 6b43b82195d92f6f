package cli

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// runConsole calls f with the console of a command, and returns what was written to standard output and standard error.
func runConsole(t *testing.T, in string, f func(c *Console) error, args ...string) (out, errs string, err error) {
	t.Helper()
	return runConsoleWith(t, Options{}, in, f, args...)
}

func runConsoleWith(t *testing.T, opts Options, in string, f func(c *Console) error, args ...string) (out, errs string, err error) {
	t.Helper()
	var stdout, stderr strings.Builder
	root := newRoot(Options{})
	root.SilenceErrors, root.SilenceUsage = true, true
	root.AddCommand(&cobra.Command{Use: "try", RunE: func(cmd *cobra.Command, _ []string) error {
		c, err := NewConsole(cmd, opts)
		if err != nil {
			return err
		}
		return c.End(f(c))
	}})
	root.SetArgs(append([]string{"try"}, args...))
	root.SetIn(strings.NewReader(in))
	root.SetOut(&stdout)
	root.SetErr(&stderr)
	err = root.ExecuteContext(t.Context())
	return stdout.String(), stderr.String(), err
}

// TestSteps: on a pipe there is a line for each change at each place, and with -o json none.
func TestSteps(t *testing.T) {
	work := func(c *Console) error {
		s := c.Steps("Working")
		s.Set("lb-1", "booting")
		s.Set("lb-2", "booting")
		s.Set("lb-1", "booting")
		s.Failed("lb-2", "no \x1b[31manswer")
		s.Done("lb-1", "booting")
		s.Close()
		return nil
	}
	const want = "lb-1: booting\nlb-2: booting\nlb-2: no [31manswer\n"
	if out, errs, err := runConsole(t, "", work); out != "" || errs != want || err != nil {
		t.Errorf("%q, %q, %v", out, errs, err)
	}
	if out, errs, err := runConsole(t, "", work, "-o", "json"); out+errs != "" || err != nil {
		t.Errorf("%q, %q, %v", out, errs, err)
	}
	terminal := Options{Terminal: func(io.Writer) (width, height int, ok bool) { return 80, 24, true }}
	_, errs, err := runConsoleWith(t, terminal, "", work)
	if last := errs[strings.LastIndex(errs, "Working"):]; err != nil || strings.Count(last, "lb-1") != 1 || strings.Count(last, "lb-2") != 1 {
		t.Errorf("last drawn: %q, %v", last, err)
	}
}

// TestConsole: where nobody can be asked, a secret is the next line, and a question an error.
func TestConsole(t *testing.T) {
	out, errs, err := runConsole(t, "secret\n", func(c *Console) error {
		line, err := c.Secret("Token: ")
		c.Printf("%s", line)
		return err
	})
	if out != "secret" || errs != "" || err != nil {
		t.Errorf("%q, %q, %v", out, errs, err)
	}
	_, errs, err = runConsole(t, "y\n", func(c *Console) error { return c.Agree("try", "Sure?", "add --yes") })
	if err == nil || errs != "" {
		t.Errorf("%q, %v", errs, err)
	}
}
