package cli

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/client"
)

// session is one run of one command.
type session struct {
	*commands
	*client.Client        // nil for commands that ask nobody
	op             string // what errors say was done, such as "pause web"
	ctx            context.Context
	in             io.Reader
	out            *output
	err            io.Writer
	format         string // table, plain or json
	style          style  // of out
	errStyle       style  // of err
	// announced is done when the context of a change was named.
	announced sync.Once
}

// run makes a command's RunE: it opens a session and closes it. Formats beside
// table, plain and json are those that this command alone knows.
func (c *commands) run(f func(s *session, args []string) error, formats ...string) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		s, err := c.open(cmd, formats...)
		if err != nil {
			return err
		}
		defer s.Close()
		s.op = operation(cmd, args)
		s.warnOfExposedFiles(s.Via)
		s.noteContext()
		ctx, cancel := s.ctx, context.CancelFunc(func() {})
		if c.flags.timeout > 0 {
			ctx, cancel = context.WithTimeoutCause(ctx, c.flags.timeout,
				status.Errorf(codes.DeadlineExceeded, "not finished within --timeout %v", c.flags.timeout))
		}
		defer cancel()
		s.ctx, s.out.ended = ctx, ctx.Done()
		if err = f(s, args); err != nil {
			err = s.fail(err)
		}
		if warning := s.Via.Outdated(); warning != "" {
			s.warnf("%s", warning)
		}
		return unwritten(err, s.out.err())
	}
}

// open makes a session that can ask the servers.
func (c *commands) open(cmd *cobra.Command, formats ...string) (*session, error) {
	s, err := c.openOffline(cmd, formats...)
	if err != nil {
		return nil, err
	}
	o := s.client()
	o.GRPC = []grpc.DialOption{grpc.WithChainUnaryInterceptor(s.announceCall), grpc.WithChainStreamInterceptor(s.announceStream)}
	if s.Client, err = client.Open(o); err != nil {
		return nil, err
	}
	return s, nil
}

// client returns what the flags say about the cluster.
func (c *commands) client() client.Options {
	f := c.flags
	return client.Options{
		Context: f.context, Servers: []string{f.server}, TLS: f.tls, TokenFile: f.tokenFile, CAFile: f.caFile, CertFile: f.certFile,
		KeyFile: f.keyFile, Getenv: c.opts.Getenv, Dial: c.opts.Dial, Now: c.opts.Now,
	}
}

// openOffline makes a session without servers.
func (c *commands) openOffline(cmd *cobra.Command, formats ...string) (*session, error) {
	s := &session{commands: c, ctx: cmd.Context(), in: cmd.InOrStdin(), out: &output{w: cmd.OutOrStdout()}, err: cmd.ErrOrStderr()}
	s.style, s.errStyle = c.styleOf(s.out.w), c.styleOf(s.err)
	switch s.format = c.flags.output; s.format {
	case "":
		s.format = "plain"
		if s.style.terminal {
			s.format = "table"
		}
	default:
		if err := checkFormat(s.format, formats...); err != nil {
			return nil, err
		}
	}
	if s.format == "table" && s.style.terminal {
		s.out.edit = func(text string) string { return s.style.success(localTimes(text, c.opts.Now())) }
	}
	if c.flags.timeout < 0 {
		return nil, usage("--timeout %v is negative", c.flags.timeout)
	}
	return s, nil
}

// warnOfExposedFiles says which files of a connection other users of this machine can read or change.
func (s *session) warnOfExposedFiles(via *client.Connection) {
	for _, warning := range s.client().Exposed(via) {
		s.warnf("%s", warning)
	}
}

// checkFormat refuses a value of -o that is none of table, plain and json, nor
// of those that this command alone knows.
func checkFormat(format string, more ...string) error {
	if known := append([]string{"table", "plain", "json"}, more...); !slices.Contains(known, format) {
		return usage("-o %q: must be %s", format, strings.Join(known, ", "))
	}
	return nil
}

// fail makes an error the failure of what the command does. fix is what a person can do about it.
func (s *session) fail(err error, fix ...string) *Failure {
	f, isFailure := errors.AsType[*Failure](err)
	if !isFailure {
		f = failureOf(err)
		f.Err = s.nameKnown(err)
		if errors.Is(err, context.Canceled) {
			f.Err, f.Exit = errors.New("interrupted"), ExitInterrupted
		}
	}
	if f.Op == "" && f.Exit != ExitUsage { // which says what to type
		f.Op = s.op
	}
	f.Fix = append(f.Fix, fix...)
	return f
}

// pages returns what a method lists on all pages. token is that of the request.
func pages[Req any, Res interface{ GetNextPageToken() string }, T any](s *session,
	list func(context.Context, *Req, ...grpc.CallOption) (Res, error),
	req *Req, token *string, items func(Res) []T, options ...grpc.CallOption) (all []T, err error) {
	for {
		page, err := list(s.ctx, req, options...)
		if err != nil {
			return nil, err
		}
		all = append(all, items(page)...)
		if *token = page.GetNextPageToken(); *token == "" {
			return all, nil
		}
	}
}

// wrapped puts words before an error.
type wrapped struct {
	words string
	err   error
}

func (w *wrapped) Error() string { return w.words + w.err.Error() }
func (w *wrapped) Unwrap() error { return w.err }
