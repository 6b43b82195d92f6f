package cli

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func (c *commands) watchCommand() *cobra.Command {
	var onlyNew bool
	var pool string
	var since time.Duration
	req := &doproxyv1.WatchEventsRequest{Filter: &doproxyv1.EventFilter{}}
	cmd := &cobra.Command{
		Use: "watch", GroupID: GroupCluster,
		Short: "Stream events until Ctrl-C",
		Long: "Show active conditions and stored events, then stream new events until Ctrl-C. The command\n" +
			"reconnects automatically without skipping or repeating events.",
		Example: "  doproxy watch\n  doproxy watch --since 12h --pool web\n  doproxy watch --new -o json | jq -r .type",
	}
	cmd.Flags().BoolVar(&onlyNew, "new", false, "show only new events")
	durationFlag(cmd.Flags(), &since, "since", "start this long ago, such as 3h (up to about a day)")
	cmd.Flags().StringVar(&req.After, "after", "", "start after this event ID, such as the last one that a script processed")
	cmd.Flags().StringVar(&pool, "pool", "", "only events about this pool and its droplets")
	cmd.Flags().StringSliceVar(&req.Filter.Types, "type", nil, "only events of this type, such as droplet.serving, or droplet for all "+
		"droplet events")
	cmd.MarkFlagsMutuallyExclusive("new", "since", "after")
	cmd.RunE = c.run(func(s *session, _ []string) error {
		if since < 0 {
			return usage("--since %v is negative", since)
		}
		if since > 0 {
			req.Filter.StartTime = timestamppb.New(s.opts.Now().Add(-since))
		}
		req.Filter.Pool = poolName(pool)
		return s.watch(req, onlyNew)
	})
	return cmd
}

// watch shows events as req asks. Each new call begins after the event shown last.
func (s *session) watch(req *doproxyv1.WatchEventsRequest, onlyNew bool) error {
	shown := newRecent(10_000)
	if onlyNew {
		// Those that are kept now count as shown, so that a new connection can
		// ask for all that were missed.
		if err := s.skipKept(shown); err != nil {
			return err
		}
	}
	s.showStanding()
	noted := false
	e := client.Retry{Repeat: true, Persist: true, Forever: true, Notify: func(err error, _ time.Duration) {
		if !noted {
			s.noticef("watch: %s; retrying", clean((&Failure{Err: err}).Error()))
		}
		noted = true
	}}
	follow := func(ctx context.Context, contact func()) error {
		stream, err := s.WatchEvents(ctx, req)
		if err != nil {
			return err
		}
		if _, err := stream.Header(); err == nil {
			contact()
		}
		for {
			res, err := stream.Recv()
			if err != nil {
				return client.EndOfStream(err)
			}
			contact()
			noted = false
			switch {
			case res.GetMissed() > 0 && req.GetAfter() != "":
				return errLeftOut
			case res.GetMissed() > 0: // there is no event to begin after
				s.warnf("%s dropped: the output is being read too slowly", countedTo(res.GetMissed(), "event"))
			}
			for _, event := range res.GetEvents() {
				req.After = event.GetId()
				if !shown.add(event.GetId()) {
					continue
				}
				s.showEvent(event)
				if s.out.err() != nil {
					return nil
				}
			}
		}
	}
	err := s.Try(s.ctx, e, follow)
	for errors.Is(err, errLeftOut) { // the output is slow: the store still has them
		err = s.Try(s.ctx, e, follow)
	}
	switch {
	case s.out.err() != nil:
		return nil
	case s.ctx.Err() != nil:
		return s.watchEnd()
	default:
		return err
	}
}

// errLeftOut says that a watch was too slow for what happened.
var errLeftOut = errors.New("events were dropped")

func (s *session) showEvent(e *doproxyv1.Event) {
	switch s.format {
	case "json":
		_ = writeJSONLine(s.out, protoJSON(e))
	case "table":
		st := s.style
		if width, height, ok := s.opts.Terminal(s.out.w); ok {
			st.width, st.height = width, height
		}
		s.tell(eventLines(st, e) + "\n")
	default:
		s.tell(view.EventLine(cleaned(e)) + "\n")
	}
}

func (s *session) skipKept(shown *recent) error {
	events, err := s.listEvents(&doproxyv1.ListEventsRequest{})
	for _, e := range events {
		shown.add(e.GetId())
	}
	return err
}

// recent remembers the last ids, so many.
type recent struct {
	ids  map[string]bool
	ring []string
	next int
}

func newRecent(n int) *recent { return &recent{ids: map[string]bool{}, ring: make([]string, n)} }

// add is false when id was there.
func (r *recent) add(id string) bool {
	if r.ids[id] {
		return false
	}
	delete(r.ids, r.ring[r.next])
	r.ids[id], r.ring[r.next] = true, id
	r.next = (r.next + 1) % len(r.ring)
	return true
}

// showStanding tells above the events what holds work up now: events tell of
// when it began only. The watch reports a node that does not answer.
func (s *session) showStanding() {
	if s.format == "json" {
		return
	}
	res, err := s.getStatus(1)
	if err != nil {
		return
	}
	text := s.style.findings(s.opts.Now(), view.Findings(s.opts.Now(), cleaned(res), nil))
	if s.format == "table" && text != "" {
		s.tell(text + "\n")
		return
	}
	for line := range strings.Lines(text) {
		s.warnf("%s", strings.TrimPrefix(strings.TrimSpace(line), "warning: "))
	}
}
