package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const (
	logPollInterval = 500 * time.Millisecond
	maxLogLines     = 10_000
)

func logsCommand(c *session.CLI) *cobra.Command {
	var pool string
	var statuses []string
	var lines int
	var isApp bool
	var release int64
	var since time.Duration
	req := &doproxyv1.GetAccessLogRequest{}
	cmd := &cobra.Command{
		Use: "logs [POOL]", GroupID: command.GroupCluster,
		Short: "Show or follow the access log, or the application's output",
		Long: `Show recent requests from all load balancers, oldest first. Each keeps about 2,500 in memory.
Busy pools log every 5xx response and a sample of the rest, or everything while you follow them.

Columns: time, load balancer, client, pool, droplet, status, duration, method, host and path,
and why the request ended early. Plain output omits the host. Requires the operator role.

With --app, or for a worker pool, show the containers' output instead, with
secrets masked. It includes droplets that are draining or kept for a rollback.
--lines counts per droplet, and --follow includes droplets that start later.
Up to 50 lines of a failed release outlive its droplets: see --release.`,
		Example: "  doproxy logs -f\n  doproxy logs web --app -f\n  doproxy logs --host shop.example.com --since 10m\n" +
			"  doproxy logs web --status 5xx\n  doproxy logs -f --client 203.0.113.0/24 --path /api -o json",
	}
	flags := cmd.Flags()
	flags.BoolVarP(&req.Follow, "follow", "f", false, "stream new lines until Ctrl-C")
	flags.BoolVar(&isApp, "app", false, "show the containers' output instead of requests")
	flags.Int64Var(&release, "release", 0, "only the output of release `N`; implies --app")
	flags.IntVarP(&lines, "lines", "n", 100, "number of recent lines to show (also --tail)")
	flags.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(output.If(name == "tail", "lines", name))
	})
	flags.StringVar(&pool, "pool", "", "only this pool")
	flags.StringVar(&req.Droplet, "droplet", "", "only the droplet with this hostname")
	flags.StringSliceVar(&statuses, "status", nil, "only these status codes or classes, such as 404,5xx")
	command.DurationFlag(flags, &since, "since", "all lines newer than this duration, such as 10m, unless --lines limits them")
	flags.StringVar(&req.Host, "host", "", "only this host, or a wildcard such as '*.example.com'")
	flags.StringVar(&req.Path, "path", "", "only paths with this prefix")
	flags.StringVar(&req.Client, "client", "", "only requests from this IP address or network")
	_ = cmd.RegisterFlagCompletionFunc("droplet", command.CompleteDroplets(c))
	cmd.RunE = c.Run(func(s *session.Session, _ []string) error {
		if lines < 0 || lines > maxLogLines {
			return clierr.Usagef("--lines %d is out of range: use 0 to %d", lines, maxLogLines)
		}
		req.Pool, req.Status, req.Limit = output.PoolName(pool), strings.Join(statuses, ","), int32(lines)
		window, err := windowOf(flags, since, s.Options.Now())
		if err != nil {
			return err
		}
		if flags.Changed("release") && release < 1 {
			return clierr.Usagef("--release %d is not positive: use a number from `doproxy releases`", release)
		}
		if isApp || release > 0 {
			return runAppLogs(s, req, release, window)
		}
		return runLogs(s, req, window)
	})
	return cmd
}

// logWindow is the period that --since selects. The zero value selects any time.
type logWindow struct {
	start       time.Time
	isUnlimited bool // --lines is not given
}

func windowOf(flags *pflag.FlagSet, since time.Duration, now time.Time) (logWindow, error) {
	switch {
	case !flags.Changed("since"):
		return logWindow{}, nil
	case since <= 0:
		return logWindow{}, clierr.Usagef("--since %v is not positive: use a duration such as 10m", since)
	}
	return logWindow{start: now.Add(-since), isUnlimited: !flags.Changed("lines")}, nil
}

// trimLog drops the entries before a window, and says so if the log may not reach back to its start.
func trimLog[E interface{ GetTime() *timestamppb.Timestamp }](s *session.Session, entries []E, w logWindow) []E {
	isOlder := func(e E) bool { return e.GetTime().AsTime().Before(w.start) }
	if w.isUnlimited && len(entries) > 0 && !isOlder(entries[0]) {
		s.Noticef("only recent lines are available: the oldest match is %s old", view.Since(s.Options.Now(), entries[0].GetTime()))
	}
	return slices.DeleteFunc(entries, isOlder)
}

func runLogs(s *session.Session, req *doproxyv1.GetAccessLogRequest, window logWindow) error {
	if window.isUnlimited {
		req.Limit = maxLogLines
	}
	res, err := s.GetAccessLog(s.Ctx, req)
	if err != nil {
		return s.Fail(err)
	}
	if len(res.GetEntries()) == 0 && req.GetPool() != "" && !filtersRequests(req) {
		if pool, err := s.Pool(req.GetPool(), false); err == nil && pool.GetWorker() {
			return runAppLogs(s, req, 0, window)
		}
	}
	if res.GetCoverage().GetNodes() == 0 {
		return s.Fail(fmt.Errorf("no access log is available: %s", res.GetCoverage().GetMessage()))
	}
	if req.Limit == 0 {
		res.Entries = nil
	}
	res.Entries = trimLog(s, res.Entries, window)
	p := &logPrinter{s: s}
	p.print(res)
	switch {
	case req.Follow:
		req.Cursor, req.Limit = res.GetCursor(), maxLogLines
		return followLogs(s, func(ctx context.Context) error {
			res, err := s.GetAccessLog(ctx, req)
			if err == nil {
				req.Cursor = res.GetCursor()
				p.print(res)
			}
			return err
		})
	case res.GetSampled():
		s.Noticef("busy pools log only a sample of their responses below 500: use --follow to see all")
	case len(res.GetEntries()) == 0:
		s.Noticef("no recent request matches")
	}
	return nil
}

// followLogs polls for new entries. The cursor is valid on every node, so a reconnect neither skips nor repeats any.
func followLogs(s *session.Session, poll func(context.Context) error) error {
	isRetrying := false
	retry := client.Retry{Repeat: true, Persist: true, Forever: true, Notify: func(err error, _ time.Duration) {
		if !isRetrying {
			s.Noticef("logs: %s; retrying", (&clierr.Failure{Err: err}).Error())
		}
		isRetrying = true
	}}
	err := s.Try(s.Ctx, retry, func(ctx context.Context, contact func()) error {
		for tick := time.Tick(logPollInterval); s.Out.Err() == nil; {
			if err := poll(ctx); err != nil {
				return err
			}
			contact()
			isRetrying = false
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-tick:
			}
		}
		return nil
	})
	if s.Ctx.Err() != nil {
		return s.WatchError()
	}
	return err
}

// logPrinter prints entries, and warns when the log becomes incomplete.
type logPrinter struct {
	s          *session.Session
	coverage   *doproxyv1.Coverage
	isSkipping bool
	widths     [4]int // the widest node, client, pool and droplet so far
}

func (p *logPrinter) print(res *doproxyv1.GetAccessLogResponse) {
	switch now := res.GetCoverage(); {
	case now.GetPartial() && (!p.coverage.GetPartial() || now.GetNodes() != p.coverage.GetNodes()):
		p.s.Warnf("%s", now.GetMessage())
	case !now.GetPartial() && p.coverage.GetPartial():
		p.s.Noticef("all nodes are included again")
	}
	if res.GetSkipped() && !p.isSkipping {
		p.s.Warnf("some requests may be missing: HAProxy was reloaded, or they arrive faster than the log is read")
	}
	p.coverage, p.isSkipping = res.GetCoverage(), res.GetSkipped()
	for _, e := range res.GetEntries() {
		for i, name := range logNames(e) {
			p.widths[i] = max(p.widths[i], len(name))
		}
	}
	for _, e := range res.GetEntries() {
		if p.s.Format == "json" {
			_ = output.WriteJSONLine(p.s.Out, output.ProtoJSON(e))
		} else {
			p.s.Print(p.line(output.Sanitized(e)) + "\n")
		}
	}
}

func logNames(e *doproxyv1.AccessLogEntry) []string {
	return []string{api.ID(e.GetNode()), cmp.Or(e.GetClient(), "-"), cmp.Or(api.ID(e.GetPool()), "-"), cmp.Or(e.GetDroplet(), "-")}
}

func (p *logPrinter) line(e *doproxyv1.AccessLogEntry) string {
	names, at, status, ending := logNames(e), e.GetTime().AsTime(), "-", ""
	if e.GetStatus() > 0 {
		status = strconv.Itoa(int(e.GetStatus()))
	}
	if e.GetTerminationCode() != "" {
		ending = fmt.Sprintf(" (%s: %s)", e.GetTerminationCode(), e.GetTermination())
	}
	request, took := cmp.Or(e.GetMethod(), "-")+" "+cmp.Or(e.GetPath(), "-"), e.GetDuration().AsDuration().Milliseconds()
	if p.s.Format != "table" {
		return fmt.Sprintf("%s %s %s %dms %s%s", at.Format("2006-01-02T15:04:05.000Z"), strings.Join(names, " "), status, took, request, ending)
	}
	st := p.s.Style
	request = strings.Replace(request, " ", " "+e.GetHost(), 1) // scripts rely on the columns of plain output
	for i, name := range names {
		names[i] = fmt.Sprintf("%-*s", p.widths[i], name)
	}
	switch e.GetStatus() / 100 {
	case 4:
		status = st.Yellow(status)
	case 5:
		status = st.Red(status)
	}
	if e.GetRequestId() != "" {
		ending += " id " + e.GetRequestId()
	}
	if e.GetUserAgent() != "" {
		ending += " " + strconv.Quote(e.GetUserAgent())
	}
	clock := at.In(p.s.Options.Now().Location()).Format("15:04:05.000")
	return fmt.Sprintf("%s %s %3s %5dms %s%s", st.Dim(clock), strings.Join(names, " "), status, took, request, st.Dim(ending))
}
