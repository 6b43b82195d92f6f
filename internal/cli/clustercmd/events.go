package clustercmd

import (
	"slices"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// auditTypes is the prefix of all audit event types.
const auditTypes = "audit"

// eventsOptions are the flags of `events`.
type eventsOptions struct {
	filter         doproxyv1.EventFilter
	since          time.Duration
	audit          bool
	by, pool, node string
}

func eventsCommand(c *session.CLI) *cobra.Command {
	o := &eventsOptions{}
	cmd := &cobra.Command{
		Use: "events", GroupID: command.GroupCluster,
		Short: "Show recent events, or the audit log with --audit",
		Long: `Show recent events, oldest first. Filters search about the last 24 hours.

--audit shows the audit log of all nodes: changes, attempted changes and denied calls.
Each node's own log file has more detail and longer retention.`,
		Example: "  doproxy events --since 1h --pool web\n  doproxy events --audit --by token:ci\n" +
			"  doproxy events --audit -o json | jq '.events[] | select(.type == \"audit.refused\")'",
	}
	f := cmd.Flags()
	f.BoolVar(&o.audit, "audit", false, "show the audit log (changes and denied calls) instead of events")
	f.StringVar(&o.by, "by", "", "only calls by this `IDENTITY`, such as token:ci; implies --audit")
	command.DurationFlag(f, &o.since, "since", "only events newer than this duration, such as 3h (up to about a day)")
	f.StringVar(&o.pool, "pool", "", "only events about this pool and its droplets")
	f.StringVar(&o.node, "node", "", "only events from this node")
	f.StringSliceVar(&o.filter.Types, "type", nil, "only events of this type, such as droplet.serving, or droplet for all droplet events")
	cmd.MarkFlagsMutuallyExclusive("audit", "type")
	cmd.MarkFlagsMutuallyExclusive("by", "type")
	cmd.RunE = c.Run(func(s *session.Session, _ []string) error { return showEvents(s, o) })
	return cmd
}

func showEvents(s *session.Session, o *eventsOptions) error {
	if o.since < 0 {
		return clierr.Usagef("--since %v is negative", o.since)
	}
	if o.since > 0 {
		o.filter.StartTime = timestamppb.New(s.Options.Now().Add(-o.since))
	}
	if o.audit || o.by != "" {
		o.filter.Types = []string{auditTypes}
	}
	o.filter.Pool = output.PoolName(o.pool)
	if o.node != "" {
		o.filter.Node = output.NodeName(o.node)
	}
	req := &doproxyv1.ListEventsRequest{}
	if o.since > 0 || len(o.filter.Types) > 0 || o.pool != "" || o.node != "" {
		req.Filter = &o.filter
	}
	events, err := s.Events(req)
	if err != nil {
		return err
	}
	if o.by != "" {
		events = slices.DeleteFunc(events, func(e *doproxyv1.Event) bool { return e.GetParameters()["identity"] != o.by })
	}
	if s.Format == "json" {
		return output.WriteJSON(s.Out, map[string]any{"events": output.ProtoList(events)})
	}
	for _, e := range events {
		showEvent(s, e)
	}
	return nil
}
