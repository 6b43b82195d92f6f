package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// reloadTime is how long reloading all nodes may take.
const reloadTime = 2 * time.Minute

func (c *commands) statusCommand() *cobra.Command {
	var events int32
	var watch bool
	cmd := &cobra.Command{
		Use: "status", GroupID: GroupCluster,
		Short:   "Show cluster health: leader, nodes, pools and recent events",
		Example: "  doproxy status\n  doproxy status --watch\n  doproxy status -o json | jq -r .leader",
	}
	cmd.Flags().Int32Var(&events, "events", 10, "number of recent events to show")
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "refresh every second until Ctrl-C")
	cmd.RunE = c.run(func(s *session, _ []string) error {
		if events < 1 {
			return usage("--events %d: must be at least 1", events)
		}
		if watch {
			return s.watchStatus(events)
		}
		res, err := s.getStatus(events)
		if err != nil {
			return err
		}
		return s.show(res, s.statusText(res))
	})
	return cmd
}

func (s *session) statusText(res *doproxyv1.GetStatusResponse) string {
	if s.format == "table" {
		return statusTable(s.style, s.opts.Now(), res)
	}
	return view.StatusLines(s.opts.Now(), cleaned(res))
}

func (s *session) getStatus(events int32) (*doproxyv1.GetStatusResponse, error) {
	return s.GetStatus(s.ctx, &doproxyv1.GetStatusRequest{Events: events})
}

// watchStatus shows the status again and again; a node that does not answer is
// shown as such, once one has.
func (s *session) watchStatus(events int32) error {
	view := &screen{w: s.out}
	defer view.close()
	for first := true; ; first = false {
		res, err := s.getStatus(events)
		if s.ctx.Err() != nil {
			return s.watchEnd()
		}
		if err != nil && first {
			return err
		}
		switch {
		case s.format == "table" && s.style.live:
			s.drawStatus(view, res, err)
		case err != nil:
			s.noticef("status: %s", clean(err.Error()))
		case s.format == "json":
			_ = writeJSONLine(s.out, protoJSON(res))
		default:
			s.tell(s.statusText(res) + "\n")
		}
		if s.out.err() != nil {
			return nil
		}
		select {
		case <-s.ctx.Done():
			return s.watchEnd()
		case <-time.After(time.Second):
		}
	}
}

// drawStatus fits the status, or why there is none, into the terminal as it is now.
func (s *session) drawStatus(view *screen, res *doproxyv1.GetStatusResponse, err error) {
	st := s.style
	if width, height, ok := s.opts.Terminal(s.out.w); ok {
		st.width, st.height = width, height
	}
	if err != nil {
		view.draw(st, st.remark(st.red, clean(err.Error())))
		return
	}
	busyFirst(res.GetPools())
	view.draw(st, joinedSections(st, statusSections(st, s.opts.Now(), res), st.height-1))
}

// busyFirst puts pools at which something happens before others, and those without
// droplets last: a screen may not have room for all.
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

// watchEnd is no error when the user ended what only ends so.
func (s *session) watchEnd() error {
	if err := context.Cause(s.ctx); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

func (c *commands) reloadCommand() *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use: "reload", GroupID: GroupCluster,
		Short: "Regenerate the configuration and reload HAProxy",
		Long: "Regenerate and validate the configuration, then reload HAProxy on the connected node.\n" +
			"If the new configuration fails, the old one keeps serving. With --all, the other nodes\n" +
			"reload after the first one succeeds.",
		Example: "  doproxy reload\n  doproxy reload --all",
	}
	cmd.Flags().BoolVar(&all, "all", false, "reload every live node")
	cmd.RunE = c.run(func(s *session, _ []string) error {
		e := client.Retry{Attempt: reloadTime}
		res, err := s.Reload(s.ctx, &doproxyv1.ReloadRequest{All: all}, e)
		if err != nil {
			return err
		}
		return s.showReload(res)
	})
	return cmd
}

func (s *session) showReload(res *doproxyv1.ReloadResponse) error {
	var reloaded, failed []string
	for _, r := range cleaned(res).GetResults() {
		if r.GetError() != "" {
			failed = append(failed, nodeID(r.GetNode())+": "+r.GetError())
		} else {
			reloaded = append(reloaded, fmt.Sprintf("Success: %s reloaded (%s so far).\n", nodeID(r.GetNode()), countedTo(r.GetReloads(), "reload")))
		}
	}
	if err := s.show(res, strings.Join(reloaded, "")); err != nil {
		return err
	}
	if len(failed) > 0 {
		return exitWith(ExitFailed, errors.New(strings.Join(failed, "; ")),
			"the old configuration is still serving; inspect the new one with `doproxy generate`")
	}
	return nil
}
