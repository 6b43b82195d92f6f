package session

import (
	"io"
	"net"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/config"
)

// Options holds the dependencies of the commands.
type Options struct {
	// Parse reads the pools and settings in a file. Its errors name the file, line, key and fix. Required.
	Parse func(path string, data []byte) (*Document, error)
	// Format is the inverse of Parse, for `backup` and `pools get -o yaml`. Required.
	Format func(Document) ([]byte, error)
	// Now is the clock, time.Now by default.
	Now func() time.Time
	// Getenv is os.Getenv by default.
	Getenv func(string) string
	// Terminal returns the size of w if it is a terminal. The default is TerminalSize.
	Terminal func(w io.Writer) (width, height int, ok bool)
	// Interactive reports whether prompts can be read from in. By default, in must be a terminal.
	Interactive func(in io.Reader) bool
	// Dial connects to a node, by default over this machine's network.
	Dial client.Dialer

	TerminalID func() string // identifies the terminal; by default the controlling one
}

// SetDefaults fills in the optional fields.
func (o *Options) SetDefaults() {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Getenv == nil {
		o.Getenv = os.Getenv
	}
	if o.Terminal == nil {
		o.Terminal = TerminalSize
	}
	if o.Dial == nil {
		o.Dial = (&net.Dialer{Timeout: 5 * time.Second}).DialContext
	}
	if o.TerminalID == nil {
		o.TerminalID = terminalID
	}
	if o.Interactive == nil {
		o.Interactive = isTerminal
	}
}

func isTerminal(in io.Reader) bool {
	f, isFile := in.(*os.File)
	return isFile && term.IsTerminal(int(f.Fd()))
}

// TerminalSize returns the size of w if it is a terminal.
func TerminalSize(w io.Writer) (width, height int, ok bool) {
	f, isFile := w.(*os.File)
	if !isFile || !term.IsTerminal(int(f.Fd())) {
		return 0, 0, false
	}
	width, height, err := term.GetSize(int(f.Fd()))
	if err != nil || width <= 0 {
		return 80, 24, true
	}
	return width, height, true
}

// Flags holds the global flags.
type Flags struct {
	Server, Context, Output   string
	TLS                       bool
	CAFile, CertFile, KeyFile string
	TokenFile                 string
	Timeout                   time.Duration
	NoProgress, Verbose       bool
}

// CLI holds what all commands share, and opens their sessions.
type CLI struct {
	Options Options
	Flags   Flags
	// RenewCredentials, if set, runs after each successful command on a context from `launch` or `access join`.
	RenewCredentials func(*Session)
}

// Document holds the pools and settings of a file.
type Document = config.Objects

// FlagsOf reads the global flags that cmd inherits.
func FlagsOf(cmd *cobra.Command) Flags {
	text := func(name string) string {
		if f := cmd.Flag(name); f != nil {
			return f.Value.String()
		}
		return ""
	}
	f := Flags{
		Server: text("server"), Context: text("context"), Output: text("output"), TLS: text("tls") == "true",
		CAFile: text("ca-file"), CertFile: text("cert-file"), KeyFile: text("key-file"), TokenFile: text("token-file"),
		NoProgress: text("no-progress") == "true", Verbose: text("verbose") == "true",
	}
	f.Timeout, _ = cmd.Flags().GetDuration("timeout")
	return f
}

func (c *CLI) styleOf(w io.Writer) output.Style {
	width, height, ok := c.Options.Terminal(w)
	if !ok {
		return output.Style{}
	}
	dumb := c.Options.Getenv("TERM") == "dumb"
	return output.Style{
		Terminal: true, Width: width, Height: height,
		Color: !dumb && c.Options.Getenv("NO_COLOR") == "",
		ASCII: dumb || !utf8Locale(c.Options.Getenv),
		Live:  !dumb && !c.Flags.NoProgress,
		Brief: !c.Flags.Verbose,
	}
}

// utf8Locale reports whether the locale supports UTF-8. It assumes so if none is set, as is common over SSH.
func utf8Locale(getenv func(string) string) bool {
	for _, name := range []string{"LC_ALL", "LC_CTYPE", "LANG"} {
		if v := getenv(name); v != "" {
			v = strings.ToLower(v)
			return strings.Contains(v, "utf-8") || strings.Contains(v, "utf8")
		}
	}
	return true
}
