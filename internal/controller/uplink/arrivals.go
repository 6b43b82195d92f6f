package uplink

import (
	"context"
	"net/netip"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/accesslog"
	"github.com/doproxy/doproxy/internal/model/timing"
)

// idleAfter is how long no request must arrive. It ends before the test of the API does, so that it delays no failover.
const idleAfter = 5 * time.Second

// HAProxy is the part of *haproxy.Sync that a Monitor needs.
type HAProxy interface {
	Sample() haproxy.Sample
	ReadLogs(ctx context.Context) (map[int]string, error)
}

// arrivals follows when a request last arrived from outside. Only the log can tell those from requests over the private network, which
// continue on a node that is cut off.
type arrivals struct {
	haproxy HAProxy
	last    time.Time
	counted int64 // the requests of all pools, while the log is of no use
}

func (a *arrivals) update(ctx context.Context, now time.Time) {
	logs, err := a.haproxy.ReadLogs(ctx)
	entries, _, _ := accesslog.Cursor(nil).Read(logs)
	hasOwnFormat := len(entries) > 0 && !entries[0].Client.IsValid()
	if err != nil || hasOwnFormat { // as with some custom templates
		a.count(now)
		return
	}

	for _, e := range entries {
		began := e.Time.Add(-e.Duration)
		isPlausible := began.Before(now.Add(roundInterval)) // the clock may have been set back
		if isOutside(e.Client) && isPlausible {
			a.last = timing.Later(a.last, began)
		}
	}
}

// count takes every request for one from outside.
func (a *arrivals) count(now time.Time) {
	traffic := a.haproxy.Sample().Traffic
	if traffic == nil {
		return
	}
	var total int64
	for _, pool := range traffic.Pools {
		total += pool.Requests - pool.RouteChecks
	}
	if total != a.counted {
		a.counted = total
		a.last = now.Add(idleAfter) // HAProxy's counters are read about that rarely
	}
}

func (a *arrivals) isIdle(now time.Time) bool { return now.Sub(a.last) >= idleAfter }

func isOutside(client netip.Addr) bool { return client.IsGlobalUnicast() && !client.IsPrivate() }
