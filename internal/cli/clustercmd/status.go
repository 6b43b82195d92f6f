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
	"github.com/doproxy/doproxy/internal/model/timing"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const defaultEvents = 10

func statusCommand(c *session.CLI) *cobra.Command {
	var events int32
	var watch, all bool
	cmd := &cobra.Command{
		Use: "status [POOL]", GroupID: command.GroupCluster,
		Short:   "Show cluster health: problems, nodes, pools and traffic",
		Long:    "Show cluster health: problems, nodes, pools and traffic. With POOL, show that pool, its droplets and their problems.",
		Example: "  doproxy status\n  doproxy status web\n  doproxy status --follow\n  doproxy status -o json | jq -r .leader",
	}
	cmd.Flags().Int32Var(&events, "events", defaultEvents, "number of recent events to show")
	command.FollowFlag(cmd, &watch, "refresh every second until Ctrl-C")
	cmd.Flags().BoolVar(&all, "all", false, "show all details, as --verbose does; --events implies it")
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		if len(args) > 0 {
			return runPoolStatus(s, cmd, args[0], watch)
		}
		if events < 1 {
			return clierr.Usagef("--events %d: must be at least 1", events)
		}
		q := statusQuery{events: events}
		layout := func(st output.Style, r statusReport) []string {
			if watch && isLive(s) {
				busyFirst(r.status.GetPools())
				return render.NewStatus(st, s.Options.Now(), r.status, r.traffic).WithSplits(r.splits).Screen()
			}
			if all || s.Flags.Verbose || cmd.Flags().Changed("events") {
				st.Height, st.Brief = 0, false
			}
			return render.NewStatus(st, s.Options.Now(), r.status, r.traffic).WithSplits(r.splits).Summary()
		}
		if watch {
			return watchStatus(s, q, layout)
		}
		return showStatus(s, q, layout)
	})
	return cmd
}

func isLive(s *session.Session) bool { return s.Format == "table" && s.Style.Live }

func showStatus(s *session.Session, q statusQuery, layout statusLayout) error {
	r, err := q.fetch(s)
	if err != nil {
		return err
	}
	return s.Show(r.json(), r.text(s, layout))
}

// watchStatus refreshes the status every second. Errors after the first response are shown but do not end it.
func watchStatus(s *session.Session, q statusQuery, layout statusLayout) error {
	screen := &output.Screen{W: s.Out}
	defer screen.Close()
	r, err := q.fetch(s)
	if err != nil && s.Ctx.Err() == nil {
		return err
	}
	if q.readKeys {
		defer quitOnKey(s)()
	}
	for ; s.Ctx.Err() == nil; r, err = q.fetch(s) {
		st := s.Style
		if width, height, ok := s.Options.Terminal(s.Out.W); ok {
			st.Width, st.Height = width, height
		}
		switch {
		case isLive(s) && err != nil:
			screen.Draw(st, st.Indented(st.Red, output.Sanitize(err.Error())))
		case isLive(s):
			screen.Draw(st, layout(st, r))
		case err != nil:
			s.Noticef("status: %s", output.Sanitize(err.Error()))
		case s.Format == "json":
			_ = output.WriteJSONLine(s.Out, r.json())
		default:
			s.Print(r.text(s, layout) + "\n")
		}
		if s.Out.Err() != nil {
			return nil
		}
		if timing.Sleep(s.Ctx, time.Second) != nil {
			return s.WatchError()
		}
	}
	return s.WatchError()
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
