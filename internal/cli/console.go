package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
)

// Console provides the standard output formats and prompts to commands without an API connection, such as launch.
type Console struct{ s *session.Session }

// NewConsole returns the console of cmd, a command below a root that Add has set up.
func NewConsole(cmd *cobra.Command, opts Options) (*Console, error) {
	opts.SetDefaults()
	s, err := (&session.CLI{Options: opts, Flags: session.FlagsOf(cmd)}).OpenOffline(cmd)
	if err != nil {
		return nil, err
	}
	return &Console{s}, nil
}

// IsJSON reports whether -o json is set.
func (c *Console) IsJSON() bool { return c.s.Format == "json" }

// JSON writes v to standard output.
func (c *Console) JSON(v any) error { return output.WriteJSON(c.s.Out, v) }

// Printf writes text to standard output.
func (c *Console) Printf(format string, args ...any) { fmt.Fprintf(c.s.Out, format, args...) }

// Table writes indented columns. The header may be nil, and appears only in table format.
func (c *Console) Table(head []string, rows [][]string) {
	g := output.Grid{Style: c.s.Style, Rows: rows, Indent: "  "}
	if c.s.Format == "table" {
		g.Header = head
	}
	_, _ = io.WriteString(c.s.Out, g.String())
}

// Warnf writes a warning to standard error.
func (c *Console) Warnf(format string, args ...any) { c.s.Warnf(format, args...) }

// Noticef writes a notice to standard error.
func (c *Console) Noticef(format string, args ...any) { c.s.Noticef(format, args...) }

// Agree prompts for confirmation and returns nil on yes. fix is suggested if there is no terminal.
func (c *Console) Agree(op, question, fix string) error { return c.s.Confirm(question, fix) }

// IsInteractive reports whether the command can prompt.
func (c *Console) IsInteractive() bool {
	return c.s.Format != "json" && c.s.Options.Interactive(c.s.In)
}

// Secret reads a line from standard input. In a terminal it prompts and disables echo.
func (c *Console) Secret(prompt string) (string, error) { return c.s.ReadSecret(prompt) }

// End returns err, or else an error if any output was lost.
func (c *Console) End(err error) error {
	if f, ok := errors.AsType[*Failure](err); ok {
		c.s.MarkRepeatedLog(f)
	}
	return clierr.WithWriteError(err, c.s.Out.Err())
}

// Folder returns the directory for a cluster's files, next to the contexts file. It may not exist yet.
func (c *Console) Folder(cluster string) (string, error) {
	path := c.s.ClientOptions().ContextPath()
	if path == "" {
		return "", c.s.Fail(clierr.Usagef("cannot locate the configuration directory: neither HOME nor XDG_CONFIG_HOME is set"),
			"set DOPROXY_CLI_CONFIG to a file path")
	}
	return filepath.Abs(filepath.Join(filepath.Dir(path), "clusters", cluster))
}

// Cost formats an hourly price and its monthly equivalent.
func Cost(hourly, monthly inventory.MicroDollars) string {
	return fmt.Sprintf("%s an hour, about %s a month", view.Money(int64(hourly)), view.RoundedMoney(int64(monthly)))
}

// Call runs a client command in-process with -o json and returns its output.
func Call(ctx context.Context, opts Options, args ...string) ([]byte, error) {
	root, out := &cobra.Command{Use: "doproxy", SilenceErrors: true, SilenceUsage: true}, &bytes.Buffer{}
	Add(root, opts)
	root.SetArgs(append(args, "--output", "json"))
	root.SetIn(strings.NewReader(""))
	root.SetOut(out)
	root.SetErr(io.Discard)
	err := root.ExecuteContext(ctx)
	return out.Bytes(), err
}

// Steps starts a progress display for concurrent tasks.
func (c *Console) Steps(title string) *Steps { return progress.NewSteps(c.s, title) }
