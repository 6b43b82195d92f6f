package clustercmd

import (
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func statusCommand(c *session.CLI) *cobra.Command {
	var events int32
	var watch bool
	cmd := &cobra.Command{
		Use: "status", GroupID: command.GroupCluster,
		Short:   "Show cluster health: leader, nodes, pools and recent events",
		Example: "  doproxy status\n  doproxy status --watch\n  doproxy status -o json | jq -r .leader",
	}
	cmd.Flags().Int32Var(&events, "events", 10, "number of recent events to show")
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "refresh every second until Ctrl-C")
	cmd.RunE = c.Run(func(s *session.Session, _ []string) error {
		if events < 1 {
			return clierr.Usagef("--events %d: must be at least 1", events)
		}
		if watch {
			return watchStatus(s, events)
		}
		res, err := s.Status(events)
		if err != nil {
			return err
		}
		return s.Show(res, statusText(s, res))
	})
	return cmd
}

func statusText(s *session.Session, res *doproxyv1.GetStatusResponse) string {
	if s.Format == "table" {
		return render.StatusTable(s.Style, s.Options.Now(), res)
	}
	return view.StatusLines(s.Options.Now(), output.Sanitized(res))
}

// watchStatus refreshes the status every second. Errors after the first response are shown but do not end it.
func watchStatus(s *session.Session, events int32) error {
	screen := &output.Screen{W: s.Out}
	defer screen.Close()
	for first := true; ; first = false {
		res, err := s.Status(events)
		if s.Ctx.Err() != nil {
			return s.WatchError()
		}
		if err != nil && first {
			return err
		}
		switch {
		case s.Format == "table" && s.Style.Live:
			drawStatus(s, screen, res, err)
		case err != nil:
			s.Noticef("status: %s", output.Sanitize(err.Error()))
		case s.Format == "json":
			_ = output.WriteJSONLine(s.Out, output.ProtoJSON(res))
		default:
			s.Print(statusText(s, res) + "\n")
		}
		if s.Out.Err() != nil {
			return nil
		}
		select {
		case <-s.Ctx.Done():
			return s.WatchError()
		case <-time.After(time.Second):
		}
	}
}

// drawStatus draws the status or the error at the terminal's current size.
func drawStatus(s *session.Session, screen *output.Screen, res *doproxyv1.GetStatusResponse, err error) {
	st := s.Style
	if width, height, ok := s.Options.Terminal(s.Out.W); ok {
		st.Width, st.Height = width, height
	}
	if err != nil {
		screen.Draw(st, st.Indented(st.Red, output.Sanitize(err.Error())))
		return
	}
	busyFirst(res.GetPools())
	screen.Draw(st, output.JoinSections(st, render.StatusSections(st, s.Options.Now(), res), st.Height-1))
}

// busyFirst sorts changing pools first and empty pools last, because the screen may not fit all.
func busyFirst(pools []*doproxyv1.Pool) {
	rank := func(p *doproxyv1.Pool) int {
		switch {
		case p.GetServing() != p.GetDesired() || p.GetStarting()+p.GetLeaving() > 0:
			return 0
		case p.GetServing() > 0:
			return 1
		}
		return 2
	}
	slices.SortStableFunc(pools, func(a, b *doproxyv1.Pool) int { return rank(a) - rank(b) })
}
