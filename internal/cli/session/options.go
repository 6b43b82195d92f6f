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

// Options is what the commands need from outside.
type Options struct {
	// Parse reads what a configuration file defines of the cluster. Its errors
	// are for users: they name file, line, key and the fix. Required.
	Parse func(path string, data []byte) (*Document, error)
	// Format writes a document in the form that Parse reads, for `backup` and
	// `pools get -o yaml`. Required.
	Format func(Document) ([]byte, error)
	// Now is the clock, time.Now by default.
	Now func() time.Time
	// Getenv is os.Getenv by default.
	Getenv func(string) string
	// Terminal tells the size of the terminal behind w, and whether there is
	// one. By default it asks the file that w is.
	Terminal func(w io.Writer) (width, height int, ok bool)
	// Interactive tells whether a person can answer a question at in. By default
	// it asks whether in is a terminal.
	Interactive func(in io.Reader) bool
	// Dial connects to a node, by default over this machine's network.
	Dial client.Dialer

	TerminalID func() string // terminalID by default
}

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

// Flags are those that every client command takes.
type Flags struct {
	Server, Context, Output   string
	TLS                       bool
	CAFile, CertFile, KeyFile string
	TokenFile                 string
	Timeout                   time.Duration
	NoProgress                bool
}

// CLI is what the commands share.
type CLI struct {
	Options Options
	Flags   Flags
}

// Document is what a configuration file defines of the cluster.
type Document = config.Objects

// FlagsOf reads the persistent flags that Add has put on cmd's root.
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
		NoProgress: text("no-progress") == "true",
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
	}
}

// utf8Locale is true also when no locale is set: the terminal is the user's
// own, far from the node whose environment is bare.
func utf8Locale(getenv func(string) string) bool {
	for _, name := range []string{"LC_ALL", "LC_CTYPE", "LANG"} {
		if v := getenv(name); v != "" {
			v = strings.ToLower(v)
			return strings.Contains(v, "utf-8") || strings.Contains(v, "utf8")
		}
	}
	return true
}
