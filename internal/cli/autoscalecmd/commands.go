package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func (c *commands) autoscaleStatusCommand() *cobra.Command {
	return &cobra.Command{
		Use: "status [POOL]", Short: "Show the autoscaler's desired size for each pool, and why",
		RunE: c.run(func(s *session, args []string) error {
			pools, err := s.listPools()
			if err != nil {
				return err
			}
			var shown []*doproxyv1.Pool
			for _, p := range pools {
				if p.GetAutoscaling() != nil && (len(args) == 0 || p.GetName() == poolName(args[0])) {
					shown = append(shown, p)
				}
			}
			if len(args) > 0 && len(shown) == 0 {
				if _, err := s.getPool(poolName(args[0]), false); err != nil {
					return err
				}
			}
			text := view.Each(shown, func(p *doproxyv1.Pool) string { return s.style.text(view.AutoscalerLine(cleaned(p)) + "\n") })
			return s.show(map[string]any{"pools": protoList(shown)},
				cmp.Or(text, "No pool uses autoscaling. Add an autoscaling: block to a pool and run doproxy apply -f FILE.\n"))
		}),
	}
}

func (c *commands) autoscaleExplainCommand() *cobra.Command {
	return &cobra.Command{
		Use: "explain POOL", Short: "Explain a pool's latest autoscaling decision",
		RunE: c.run(func(s *session, args []string) error {
			a, err := s.GetAutoscaler(s.ctx, &doproxyv1.GetAutoscalerRequest{Name: api.AutoscalerName(poolID(args[0]))})
			if err != nil {
				return err
			}
			return s.show(a, explainText(s.style, s.opts.Now(), a))
		}),
	}
}

func (c *commands) autoscaleReleaseCommand() *cobra.Command {
	return &cobra.Command{
		Use: "release POOL", Short: "End a `doproxy scale` override and return control to the autoscaler",
		RunE: c.run(func(s *session, args []string) error {
			p, err := s.SetSizeOverride(s.ctx, &doproxyv1.SetSizeOverrideRequest{Name: poolName(args[0]), Source: "request"})
			if err != nil {
				return err
			}
			return s.outcome(p, "%s: the autoscaler sets the size again\n", poolID(p.GetName()))
		}),
	}
}

func (c *commands) autoscaleRecordCommand() *cobra.Command {
	var duration time.Duration
	cmd := &cobra.Command{
		Use: "record POOL", Short: "Record a pool's load as CSV for `autoscale replay`, until Ctrl-C",
		Example: "  doproxy autoscale record web --for 24h > web.csv",
	}
	durationFlag(cmd.Flags(), &duration, "for", "stop after this duration, such as 24h")
	cmd.RunE = c.run(func(s *session, args []string) error {
		if duration < 0 {
			return usage("--for %v is negative", duration)
		}
		return s.record(poolID(args[0]), duration)
	})
	return cmd
}

// record writes a row about every 2 s. With -o json it writes the nodes' samples, one a line.
func (s *session) record(pool string, duration time.Duration) error {
	outer := s.ctx
	if duration > 0 {
		ctx, cancel := context.WithTimeout(s.ctx, duration)
		defer cancel()
		s.ctx = ctx
	}
	s.tell("time_s,rps,in_flight,queued\n")
	r := recorder{last: map[string]*doproxyv1.LoadSample{}, came: map[string]time.Time{},
		rates: map[string]float64{}}
	err := client.Follow(s.ctx, s.Client, client.Retry{Repeat: true, Persist: true, Forever: true}, s.WatchSamples,
		&doproxyv1.WatchSamplesRequest{Name: api.AutoscalerName(pool)}, func(m *doproxyv1.WatchSamplesResponse) bool {
			for _, sample := range m.GetSamples() {
				if s.format == "json" {
					_ = writeJSONLine(s.out, protoJSON(sample))
				}
				r.add(sample, s.opts.Now())
			}
			s.tell(r.row(s.opts.Now()))
			return s.out.err() != nil
		})
	if s.ctx.Err() != nil && (outer.Err() == nil || errors.Is(err, context.Canceled)) {
		return nil
	}
	return err
}

// recorder joins the samples of all nodes. One that has sent none for sampleLife does not count.
type recorder struct {
	written time.Time
	last    map[string]*doproxyv1.LoadSample // by node
	came    map[string]time.Time             // when that was
	rates   map[string]float64               // requests a second
}

const sampleLife = 10 * time.Second

func (r *recorder) add(s *doproxyv1.LoadSample, now time.Time) {
	before := r.last[s.GetNode()]
	r.last[s.GetNode()], r.came[s.GetNode()] = s, now
	passed := s.GetTime().AsTime().Sub(before.GetTime().AsTime()).Seconds()
	if before != nil && before.GetEpoch() == s.GetEpoch() && passed > 0 && s.GetRequests() >= before.GetRequests() {
		r.rates[s.GetNode()] = float64(s.GetRequests()-before.GetRequests()) / passed
	}
}

// row is the load now; empty if one was written less than about 2 s ago, or before the rates of all nodes are known.
func (r *recorder) row(now time.Time) string {
	if len(r.rates) == 0 || r.written.IsZero() && len(r.rates) < len(r.last) || now.Sub(r.written) < 1900*time.Millisecond {
		return ""
	}
	r.written = now
	var rps float64
	var inFlight, queued int32
	for node, s := range r.last {
		if now.Sub(r.came[node]) > sampleLife {
			continue
		}
		rps += r.rates[node]
		inFlight, queued = inFlight+s.GetInFlight(), queued+s.GetQueued()
	}
	return fmt.Sprintf("%.1f,%.2f,%d,%d\n", float64(now.UnixMilli())/1000, rps, inFlight, queued)
}
