package node

import (
	"context"
	"net/netip"
	"time"

	"github.com/doproxy/doproxy/internal/model/accesslog"
	"github.com/doproxy/doproxy/internal/model/frontproxy"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

const (
	requestSourceInterval = time.Minute
	// requestSourceMemory is how long a request counts, and how long a source outlasts its evidence. A reload empties the log, which must
	// not make the warning flap.
	requestSourceMemory = 30 * time.Minute
)

// LogReader returns the log buffer of each HAProxy worker, by pid; *haproxy.Sync is one.
type LogReader interface {
	ReadLogs(ctx context.Context) (map[int]string, error)
}

// WatchRequestSource keeps inventory.Node.RequestSource up to date until ctx ends.
func (r *Reporter) WatchRequestSource(ctx context.Context, logs LogReader) error {
	var measured time.Time
	for timing.Sleep(ctx, requestSourceInterval) == nil {
		source, now := r.measureRequestSource(ctx, logs), r.o.Now()
		if source != "" {
			measured = now
		} else if now.Sub(measured) < requestSourceMemory {
			continue
		}
		if source != r.current().requestSource {
			r.set(func(f *facts) { f.requestSource = source })
		}
	}
	return nil
}

func (r *Reporter) measureRequestSource(ctx context.Context, reader LogReader) inventory.RequestSource {
	if settings := r.o.Mirror.State().Settings; settings == nil || !settings.Ingress.StripsByDefault() {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, requestSourceInterval)
	defer cancel()
	logs, err := reader.ReadLogs(ctx)
	if err != nil { // HAProxy is down, or its template has no log
		return ""
	}

	entries, _, _ := accesslog.Cursor(nil).Read(logs)
	oldest := r.o.Now().Add(-requestSourceMemory)
	var clients []netip.Addr
	for _, e := range entries {
		if isHTTP := e.Method != ""; isHTTP && e.Time.After(oldest) {
			clients = append(clients, e.Client)
		}
	}
	return frontproxy.SourceOf(clients)
}
