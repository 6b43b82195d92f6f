package cli

import (
	"cmp"
	"context"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/client"
)

// usedContext is the context that the commands of a terminal were about.
type usedContext struct {
	Time time.Time `json:"time"`
	Name string    `json:"name"`
}

// currentContext returns the context that a command is about because `context use` chose it; empty if something else did.
func (s *session) currentContext() string {
	if s.flags.context != "" || s.flags.server != "" || s.opts.Getenv("DOPROXY_CONTEXT") != "" || s.opts.Getenv("DOPROXY_SERVER") != "" {
		return ""
	}
	return cmp.Or(s.Via.Context, client.Local)
}

// formerContext returns the context that this terminal was about last, if another terminal has chosen the one of now since.
func (s *session) formerContext() string {
	now, terminal := s.currentContext(), s.opts.terminalID()
	if now == "" || terminal == "" {
		return ""
	}
	path, err := s.seenPath()
	if err != nil {
		return ""
	}
	f, err := readSeen(path)
	if used, isKnown := f.Contexts[terminal]; err == nil && isKnown && used.Name != now {
		return used.Name
	}
	return ""
}

// useContext notes that this terminal knows which context its commands are about. What cannot be written is not asked about later.
func (c *commands) useContext(name string) {
	terminal := c.opts.terminalID()
	if name == "" || terminal == "" {
		return
	}
	_ = c.changeSeen(func(f *seenFile) {
		if f.Contexts == nil {
			f.Contexts = map[string]usedContext{}
		}
		f.Contexts[terminal] = usedContext{c.opts.Now(), name}
		keepNewest(f.Contexts, func(u usedContext) time.Time { return u.Time })
	})
}

// noteContext notes the first context of a terminal. Another one has to be named to a person before it counts.
func (s *session) noteContext() {
	if path, err := s.seenPath(); err == nil {
		if f, err := readSeen(path); err == nil && f.Contexts[s.opts.terminalID()].Name == "" {
			s.useContext(s.currentContext())
		}
	}
}

// agreeToContext asks before a deletion if another terminal has switched to another context since this one was about one: the droplets
// could be those of another cluster. It asks nobody where nobody can answer.
func (s *session) agreeToContext() error {
	former := s.formerContext()
	if former == "" || s.format == "json" || !s.opts.Interactive(s.in) {
		return nil
	}
	s.warnf("this terminal last used %s, but another terminal has since switched to %s", former, s.currentContext())
	if err := s.agree(clean(s.op)+"?", "choose one for this command with --context"); err != nil {
		return err
	}
	s.useContext(s.currentContext())
	return nil
}

// announceCall names the context on a terminal before the first request that changes something.
func (s *session) announceCall(ctx context.Context, method string, request, answer any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker,
	options ...grpc.CallOption) error {
	s.announce(method, request)
	return invoke(ctx, method, request, answer, cc, options...)
}

// announceStream does so before the first request of a stream.
func (s *session) announceStream(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer,
	options ...grpc.CallOption) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, cc, method, options...)
	return announcedStream{stream, s, method}, err
}

type announcedStream struct {
	grpc.ClientStream
	s      *session
	method string
}

func (a announcedStream) SendMsg(m any) error {
	a.s.announce(a.method, m)
	return a.ClientStream.SendMsg(m)
}

func (s *session) announce(method string, request any) {
	if s.Via.Context == "" || s.Via.Context == client.Local || !s.errStyle.terminal || !client.Changes(method, request) {
		return
	}
	s.announced.Do(func() {
		s.noticef("context %s (%s)", s.Via.Context, clean(strings.ReplaceAll(s.Via.Servers.Value, ",", ", ")))
		s.useContext(s.currentContext())
	})
}
