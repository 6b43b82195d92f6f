package autoscalecmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func autoscaleRecordCommand(c *session.CLI) *cobra.Command {
	var duration time.Duration
	cmd := &cobra.Command{
		Use: "record POOL", Short: "Record a pool's load as CSV for `autoscale replay`, until Ctrl-C",
		Example: "  doproxy autoscale record web --for 24h > web.csv",
	}
	command.DurationFlag(cmd.Flags(), &duration, "for", "stop after this duration, such as 24h")
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		if duration < 0 {
			return clierr.Usagef("--for %v is negative", duration)
		}
		return record(s, output.PoolID(args[0]), duration)
	})
	return cmd
}

// record writes a CSV row about every 2 s, or one sample per line with -o json.
func record(s *session.Session, pool string, duration time.Duration) error {
	outer := s.Ctx
	if duration > 0 {
		ctx, cancel := context.WithTimeout(s.Ctx, duration)
		defer cancel()
		s.Ctx = ctx
	}
	s.Print("time_s,rps,in_flight,queued\n")
	r := recorder{last: map[string]*doproxyv1.LoadSample{}, received: map[string]time.Time{},
		rates: map[string]float64{}}
	err := client.Follow(s.Ctx, s.Client, client.Retry{Repeat: true, Persist: true, Forever: true}, s.WatchSamples,
		&doproxyv1.WatchSamplesRequest{Name: api.AutoscalerName(pool)}, func(m *doproxyv1.WatchSamplesResponse) bool {
			for _, sample := range m.GetSamples() {
				if s.Format == "json" {
					_ = output.WriteJSONLine(s.Out, output.ProtoJSON(sample))
				}
				r.add(sample, s.Options.Now())
			}
			s.Print(r.row(s.Options.Now()))
			return s.Out.Err() != nil
		})
	if s.Ctx.Err() != nil && (outer.Err() == nil || errors.Is(err, context.Canceled)) {
		return nil
	}
	return err
}

// recorder aggregates the samples of all nodes, ignoring those older than sampleTTL.
type recorder struct {
	written  time.Time
	last     map[string]*doproxyv1.LoadSample // by node
	received map[string]time.Time             // arrival time of the last sample
	rates    map[string]float64               // requests per second
}

const sampleTTL = 10 * time.Second

func (r *recorder) add(s *doproxyv1.LoadSample, now time.Time) {
	before := r.last[s.GetNode()]
	r.last[s.GetNode()], r.received[s.GetNode()] = s, now
	passed := s.GetTime().AsTime().Sub(before.GetTime().AsTime()).Seconds()
	if before != nil && before.GetEpoch() == s.GetEpoch() && passed > 0 && s.GetRequests() >= before.GetRequests() {
		r.rates[s.GetNode()] = float64(s.GetRequests()-before.GetRequests()) / passed
	}
}

// row returns the current load as CSV. It is empty within about 2 s of the last row, and until every node's rate is known.
func (r *recorder) row(now time.Time) string {
	if len(r.rates) == 0 || r.written.IsZero() && len(r.rates) < len(r.last) || now.Sub(r.written) < 1900*time.Millisecond {
		return ""
	}
	r.written = now
	var rps float64
	var inFlight, queued int32
	for node, s := range r.last {
		if now.Sub(r.received[node]) > sampleTTL {
			continue
		}
		rps += r.rates[node]
		inFlight, queued = inFlight+s.GetInFlight(), queued+s.GetQueued()
	}
	return fmt.Sprintf("%.1f,%.2f,%d,%d\n", float64(now.UnixMilli())/1000, rps, inFlight, queued)
}
