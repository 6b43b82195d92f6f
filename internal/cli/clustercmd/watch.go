package clustercmd

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// watchEvents streams events, resuming after the last one on each reconnect.
func watchEvents(s *session.Session, o *eventsOptions) error {
	req := &doproxyv1.WatchEventsRequest{Filter: &o.filter, After: o.after}
	shown := session.NewRecentIDs(10_000)
	if o.onlyNew {
		// Mark the stored events as shown, so that a reconnect can request everything it missed.
		if err := s.MarkStoredEvents(shown); err != nil {
			return err
		}
		if o.isFiltered() { // a filter also finds older events, except during a store outage
			older, _ := s.Events(&doproxyv1.ListEventsRequest{Filter: &o.filter})
			for _, event := range older {
				shown.Add(event.GetId())
			}
		}
	}
	showConditions(s)
	noted := false
	e := client.Retry{Repeat: true, Persist: true, Forever: true, Notify: func(err error, _ time.Duration) {
		if !noted {
			s.Noticef("%s: %s; retrying", s.Op, output.Sanitize((&clierr.Failure{Err: err}).Error()))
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
				return errEventsDropped
			case res.GetMissed() > 0: // there is no event to resume from
				s.Warnf("%s dropped: the output is being read too slowly", view.Counted(res.GetMissed(), "event"))
			}
			for _, event := range res.GetEvents() {
				req.After = event.GetId()
				if !shown.Add(event.GetId()) || o.excludes(event) {
					continue
				}
				showEvent(s, event)
				if s.Out.Err() != nil {
					return nil
				}
			}
		}
	}
	err := s.Try(s.Ctx, e, follow)
	for errors.Is(err, errEventsDropped) { // the output is slow: the store still has them
		err = s.Try(s.Ctx, e, follow)
	}
	switch {
	case s.Out.Err() != nil:
		return nil
	case s.Ctx.Err() != nil:
		return s.WatchError()
	default:
		return err
	}
}

// errEventsDropped means that the watch fell behind.
var errEventsDropped = errors.New("events were dropped")

func showEvent(s *session.Session, e *doproxyv1.Event) {
	switch s.Format {
	case "json":
		_ = output.WriteJSONLine(s.Out, output.ProtoJSON(e))
	case "table":
		st := s.Style
		if width, height, ok := s.Options.Terminal(s.Out.W); ok {
			st.Width, st.Height = width, height
		}
		s.Print(render.EventLines(st, e) + "\n")
	default:
		s.Print(view.EventLine(output.Sanitized(e)) + "\n")
	}
}

// showConditions prints the active conditions, because events only record their start. Errors are left for the watch to report.
func showConditions(s *session.Session) {
	if s.Format == "json" {
		return
	}
	res, err := s.Status(1)
	if err != nil {
		return
	}
	text := s.Style.Findings(s.Options.Now(), view.Findings(output.Sanitized(res)))
	if s.Format == "table" && text != "" {
		s.Print(text + "\n")
		return
	}
	for line := range strings.Lines(text) {
		s.Warnf("%s", strings.TrimPrefix(strings.TrimSpace(line), "warning: "))
	}
}
