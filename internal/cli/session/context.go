package session

import (
	"cmp"
	"context"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/output"
)

// usedContext is the context that a terminal last used.
type usedContext struct {
	Time time.Time `json:"time"`
	Name string    `json:"name"`
}

// currentContext returns the context selected by `context use`, or "" if a flag or variable overrides it.
func (s *Session) currentContext() string {
	if s.Flags.Context != "" || s.Flags.Server != "" || s.Options.Getenv("DOPROXY_CONTEXT") != "" || s.Options.Getenv("DOPROXY_SERVER") != "" {
		return ""
	}
	return cmp.Or(s.Via.Context, client.Local)
}

// PreviousContext returns this terminal's last context if another terminal has switched contexts since.
func (s *Session) PreviousContext() string {
	now, terminal := s.currentContext(), s.Options.TerminalID()
	if now == "" || terminal == "" {
		return ""
	}
	path, err := s.statePath()
	if err != nil {
		return ""
	}
	f, err := readState(path)
	if used, isKnown := f.Contexts[terminal]; err == nil && isKnown && used.Name != now {
		return used.Name
	}
	return ""
}

// RecordContext records the context that this terminal uses. Write errors are ignored.
func (c *CLI) RecordContext(name string) {
	terminal := c.Options.TerminalID()
	if name == "" || terminal == "" {
		return
	}
	_ = c.updateState(func(f *stateFile) {
		if f.Contexts == nil {
			f.Contexts = map[string]usedContext{}
		}
		f.Contexts[terminal] = usedContext{c.Options.Now(), name}
		keepNewest(f.Contexts, func(u usedContext) time.Time { return u.Time })
	})
}

// recordFirstContext records a terminal's first context. Later ones are recorded only once the user has seen them.
func (s *Session) recordFirstContext() {
	if path, err := s.statePath(); err == nil {
		if f, err := readState(path); err == nil && f.Contexts[s.Options.TerminalID()].Name == "" {
			s.RecordContext(s.currentContext())
		}
	}
}

// ConfirmContext prompts before a deletion if another terminal has switched contexts, because it could affect the wrong cluster.
// Non-interactive commands proceed.
func (s *Session) ConfirmContext() error {
	former := s.PreviousContext()
	if former == "" || s.Format == "json" || !s.Options.Interactive(s.In) {
		return nil
	}
	s.Warnf("this terminal last used %s, but another terminal has since switched to %s", former, s.currentContext())
	if err := s.Confirm(output.Sanitize(s.Op)+"?", "choose one for this command with --context"); err != nil {
		return err
	}
	s.RecordContext(s.currentContext())
	return nil
}

// announceCall prints the context in a terminal before the first mutating request.
func (s *Session) announceCall(ctx context.Context, method string, request, answer any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker,
	options ...grpc.CallOption) error {
	s.announce(method, request)
	return invoke(ctx, method, request, answer, cc, options...)
}

// announceStream is announceCall for streams.
func (s *Session) announceStream(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer,
	options ...grpc.CallOption) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, cc, method, options...)
	return announcedStream{stream, s, method}, err
}

type announcedStream struct {
	grpc.ClientStream
	s      *Session
	method string
}

func (a announcedStream) SendMsg(m any) error {
	a.s.announce(a.method, m)
	return a.ClientStream.SendMsg(m)
}

func (s *Session) announce(method string, request any) {
	if s.Via.Context == "" || s.Via.Context == client.Local || !s.ErrStyle.Terminal || !client.Changes(method, request) {
		return
	}
	s.announced.Do(func() {
		s.Noticef("context %s (%s)", s.Via.Context, output.Sanitize(strings.ReplaceAll(s.Via.Servers.Value, ",", ", ")))
		s.RecordContext(s.currentContext())
	})
}
