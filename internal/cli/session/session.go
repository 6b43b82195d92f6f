package session

import (
	"context"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
)

// Session is one run of one command.
type Session struct {
	*CLI
	*client.Client        // nil for offline commands
	Op             string // the prefix of errors, such as "pause web"
	Ctx            context.Context
	In             io.Reader
	Out            *output.Writer
	ErrOut         io.Writer
	Format         string       // table, plain or json
	Style          output.Style // of Out
	ErrStyle       output.Style // of ErrOut
	// HasRequestID says that --request-id is set, so the command may repeat an earlier one.
	HasRequestID bool
	// announced ensures that the context is printed only once.
	announced sync.Once
	// exposures has the warnings about public URLs that were printed, as keys. The value is nil until they are accepted.
	exposures sync.Map
	// shownLines has the lines of RememberLog, as keys.
	shownLines sync.Map
}

// Run returns a RunE that calls f in a session with an API client. formats lists extra values of -o.
func (c *CLI) Run(f func(s *Session, args []string) error, formats ...string) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		s, err := c.Open(cmd, formats...)
		if err != nil {
			return err
		}
		defer s.Close()
		s.Op = OperationName(cmd, args)
		s.HasRequestID = cmd.Flags().Changed("request-id")
		s.WarnExposedFiles(s.Via)
		s.recordFirstContext()
		ctx, cancel := s.Ctx, context.CancelFunc(func() {})
		if c.Flags.Timeout > 0 {
			ctx, cancel = context.WithTimeoutCause(ctx, c.Flags.Timeout,
				status.Errorf(codes.DeadlineExceeded, "not finished within --timeout %v", c.Flags.Timeout))
		}
		defer cancel()
		s.Ctx, s.Out.Done = ctx, ctx.Done()
		if err = f(s, args); err != nil {
			err = withMigrationGuide(s.withUnfinishedLaunch(s.Fail(err)))
		} else {
			s.refreshContext()
		}
		if warning := s.Via.Outdated(); warning != "" {
			s.Warnf("%s", warning)
		}
		return clierr.WithWriteError(err, s.Out.Err())
	}
}

// Open returns a session with an API client. The caller must close it.
func (c *CLI) Open(cmd *cobra.Command, formats ...string) (*Session, error) {
	s, err := c.OpenOffline(cmd, formats...)
	if err != nil {
		return nil, err
	}
	o := s.ClientOptions()
	o.GRPC = []grpc.DialOption{
		grpc.WithChainUnaryInterceptor(s.announceCall, s.warnOfExposures), grpc.WithChainStreamInterceptor(s.announceStream),
	}
	if s.Client, err = client.Open(o); err != nil {
		return nil, err
	}
	return s, nil
}

// ClientOptions returns the connection options from the global flags.
func (c *CLI) ClientOptions() client.Options {
	f := c.Flags
	return client.Options{
		Context: f.Context, Servers: []string{f.Server}, TLS: f.TLS, TokenFile: f.TokenFile, CAFile: f.CAFile, CertFile: f.CertFile,
		KeyFile: f.KeyFile, Getenv: c.Options.Getenv, Dial: c.Options.Dial, Now: c.Options.Now,
	}
}

// OpenOffline returns a session without an API client.
func (c *CLI) OpenOffline(cmd *cobra.Command, formats ...string) (*Session, error) {
	s := &Session{CLI: c, Ctx: cmd.Context(), In: cmd.InOrStdin(), Out: &output.Writer{W: cmd.OutOrStdout()}, ErrOut: cmd.ErrOrStderr()}
	s.Style, s.ErrStyle = c.styleOf(s.Out.W), c.styleOf(s.ErrOut)
	switch s.Format = c.Flags.Output; s.Format {
	case "":
		s.Format = "plain"
		if s.Style.Terminal {
			s.Format = "table"
		}
	default:
		if err := checkFormat(s.Format, formats...); err != nil {
			return nil, err
		}
	}
	s.Style.Brief = s.Style.Brief && s.isTerminalView()
	if s.isTerminalView() {
		s.Out.Filter = func(text string) string { return s.Style.ColorSuccess(output.LocalTimes(text, c.Options.Now())) }
	}
	if c.Flags.Timeout < 0 {
		return nil, clierr.Usagef("--timeout %v is negative", c.Flags.Timeout)
	}
	return s, nil
}

// WarnExposedFiles warns about connection files that other users can read or change.
func (s *Session) WarnExposedFiles(via *client.Connection) {
	for _, warning := range s.ClientOptions().Exposed(via) {
		s.Warnf("%s", warning)
	}
}

// checkFormat rejects a value of -o other than table, plain, json and those in more.
func checkFormat(format string, more ...string) error {
	if known := append([]string{"table", "plain", "json"}, more...); !slices.Contains(known, format) {
		return clierr.Usagef("-o %q: must be %s", format, strings.Join(known, ", "))
	}
	return nil
}

// WatchError returns why a watch ended, or nil if the user interrupted it.
func (s *Session) WatchError() error {
	if err := context.Cause(s.Ctx); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// RunOffline is like Run for commands that need no API client.
func (c *CLI) RunOffline(f func(s *Session, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		s, err := c.OpenOffline(cmd)
		if err != nil {
			return err
		}
		return clierr.WithWriteError(f(s, args), s.Out.Err())
	}
}

var placeholder = regexp.MustCompile(`^[A-Z]+(\|[A-Z]+)*$`)

// Placeholders parses a Use line into its positional arguments and its flags with values, as in "apply -f FILE".
func Placeholders(use string) (arguments, flags []string) {
	words := strings.Fields(use)
	for i, word := range words[1:] {
		word = strings.Trim(word, "[]")
		switch {
		case !placeholder.MatchString(word):
		case strings.HasPrefix(words[i], "-"):
			flags = append(flags, words[i])
		default:
			arguments = append(arguments, word)
		}
	}
	return arguments, flags
}

// OperationName returns the command's name and target, for error messages.
func OperationName(cmd *cobra.Command, args []string) string {
	op := strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
	if len(args) == 0 {
		return op
	}
	switch arguments, _ := Placeholders(cmd.Use); strings.Join(arguments, " ") {
	case "POOL", "NODE", "NAME":
		return op + " " + api.ID(args[0])
	case "KEY":
		return op + " " + args[0]
	}
	return op
}

// CheckOutput validates -o for a command that opens no session.
func CheckOutput(cmd *cobra.Command) error {
	if f := FlagsOf(cmd).Output; f != "" {
		return checkFormat(f)
	}
	return nil
}
