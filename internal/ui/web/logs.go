package web

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/ui/view"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const (
	// A pool's page has excerptLines of each log, and its page of logs has logLines.
	excerptLines, logLines = 8, 200
	// fewDroplets is how many droplets' output is read at the normal refresh rate.
	fewDroplets = 20
)

// logs is the end of a pool's logs, oldest first.
type logs struct {
	IsDenied                 bool
	HasRequests, HasOutput   bool // the pool has such a log
	Filter                   url.Values
	Requests                 []*pb.AccessLogEntry
	Output                   []*pb.AppLogEntry
	RequestsNote, OutputNote string // why lines are missing
	// Failure has the lines that are kept of a failed start. Viewers may read them too.
	Failure *pb.StartFailure
}

func (c cluster) mayReadLogs() bool {
	caller := c.caller()
	return caller.CheckMethod(pb.StatisticsService_GetAccessLog_FullMethodName) == nil
}

// loadLogs reads both logs. An error becomes a note, so that the rest of the page still appears.
func (c cluster) loadLogs(ctx context.Context, conn grpc.ClientConnInterface, pool *pb.Pool, filter url.Values, lines int32) logs {
	if !c.mayReadLogs() {
		return logs{IsDenied: true, Failure: pool.GetStartFailure()}
	}
	ctx, cancel := context.WithTimeout(ctx, view.TrafficTimeout)
	defer cancel()
	l := logs{Filter: filter, HasRequests: !pool.GetWorker(), HasOutput: pool.GetTemplate().GetContainer() != nil}
	if l.field("droplet") == "" {
		l.Failure = pool.GetStartFailure()
	}
	var calls sync.WaitGroup
	if l.HasRequests {
		calls.Go(func() { l.readRequests(ctx, conn, pool.GetName(), lines) })
	}
	if l.HasOutput {
		calls.Go(func() { l.readOutput(ctx, conn, pool.GetName(), lines) })
	}
	calls.Wait()
	return l
}

func (l *logs) field(name string) string { return strings.TrimSpace(l.Filter.Get(name)) }

func (l *logs) readRequests(ctx context.Context, conn grpc.ClientConnInterface, pool string, lines int32) {
	res, err := pb.NewStatisticsServiceClient(conn).GetAccessLog(ctx, &pb.GetAccessLogRequest{Pool: pool, Limit: lines,
		Droplet: l.field("droplet"), Status: l.field("status"), Host: l.field("host"), Path: l.field("path"), Client: l.field("client")})
	l.Requests = res.GetEntries()
	switch {
	case err != nil:
		l.RequestsNote = status.Convert(err).Message()
	case res.GetCoverage().GetPartial():
		l.RequestsNote = res.GetCoverage().GetMessage()
	case res.GetSampled():
		l.RequestsNote = "This pool is busy, so responses below 500 are sampled."
	case len(l.Requests) == 0:
		l.RequestsNote = "No recent request matches."
	}
}

func (l *logs) readOutput(ctx context.Context, conn grpc.ClientConnInterface, pool string, lines int32) {
	res, err := pb.NewAppLogServiceClient(conn).GetAppLog(ctx, &pb.GetAppLogRequest{Pool: pool, Droplet: l.field("droplet"), Limit: &lines})
	l.Output = res.GetEntries()[max(0, len(res.GetEntries())-int(lines)):]
	l.Failure = cmp.Or(res.GetStartFailure(), l.Failure)
	var missing []string
	for droplet, reason := range lists.ByKey(res.GetErrors()) {
		missing = append(missing, droplet+": "+reason)
	}
	switch {
	case err != nil:
		l.OutputNote = status.Convert(err).Message()
	case len(missing) > 0:
		l.OutputNote = api.JoinFirst(missing)
	case len(l.Output) == 0 && l.Failure != nil:
		l.OutputNote = "The current droplets have no output."
	case len(l.Output) == 0:
		l.OutputNote = "No container has written any output yet."
	}
}

// isCostly reports whether reading the logs queries many droplets.
func (l *logs) isCostly(pool *pb.Pool) bool { return l.HasOutput && pool.GetServing() > fewDroplets }

type logsView struct {
	cluster
	ID   string
	Logs logs
}

func (p *Page) logs(r *http.Request, conn grpc.ClientConnInterface) (any, error) {
	c, err := p.load(r, conn, "pools", 1)
	if err != nil {
		return nil, err
	}
	pool, err := pb.NewPoolServiceClient(conn).GetPool(r.Context(), &pb.GetPoolRequest{Name: api.PoolName(r.PathValue("pool"))})
	if err != nil {
		return nil, err
	}
	v := logsView{cluster: c, ID: view.ID(pool.GetName()), Logs: c.loadLogs(r.Context(), conn, pool, r.URL.Query(), logLines)}
	v.Head.Title, v.Head.IsCostly = "Logs of "+v.ID, v.Logs.isCostly(pool)
	return v, nil
}
