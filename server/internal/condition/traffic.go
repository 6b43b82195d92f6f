package condition

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// firstBootTime is how long an idle pool may wait for its first droplet before it is down.
	firstBootTime = 10 * time.Minute
	// firstCheckTime is the same for a new pool of existing servers.
	firstCheckTime = 2 * time.Minute
)

// OfTraffic returns the worst problem that a pool's clients have, or nil.
func OfTraffic(st *inventory.State, p *inventory.Pool, now time.Time) *inventory.Condition {
	if st.Err != nil {
		return &Blockers(st, nil)[0]
	}
	found := func(kind inventory.EventType, message, fix string) *inventory.Condition {
		return new(ofPool(kind, p.Name, time.Time{}, message, fix))
	}
	serving, unhealthy := CountServing(st, p.Name)
	rate := verdict.ReportOf(st, p.Name)
	isFailing := rate.IsBad(verdict.Health)
	noun := "droplet"
	if p.Members != nil {
		noun = "member"
	}
	inspect := "see `doproxy droplet list " + p.Name + "`"
	var reach poolReach
	if serving == unhealthy {
		reach = reachOf(st, p.Name)
	}
	switch {
	case p.Backend.Maintenance != nil && p.Backend.Maintenance.Enabled:
		return found(inventory.EventPoolMaintenance, "in maintenance: clients get the maintenance page",
			"set backend.maintenance.enabled to false")
	case serving == 0 && p.Desired == 0 && p.Members == nil:
		if isFailing && !p.StartsOnDemand() {
			return found(inventory.EventPoolEmpty, "scaled to zero, but clients still send requests", "`doproxy scale "+p.Name+"=1`")
		}
	case serving == 0 && (!isFailing || p.StartsOnDemand()) && isStarting(st, p, now):
		return found(inventory.EventPoolEmpty, "no "+noun+" is serving yet", "")
	case p.Worker && serving == unhealthy:
		return found(inventory.EventPoolDown, "no worker is running", "see `doproxy logs --app --pool "+p.Name+"`")
	case p.Worker && unhealthy > 0:
		return found(inventory.EventPoolDegraded, fmt.Sprintf("%d of %d workers are not running", unhealthy, serving), "")
	case serving == unhealthy && isBypassed(st, p):
		return found(inventory.EventPoolDegraded, "no "+noun+" is healthy, but other pools serve all clients", inspect)
	case serving == unhealthy && !reach.servesAllClients():
		return found(inventory.EventPoolDown, reach.describeOutage(noun), cmp.Or(reach.fix(noun), inspect))
	case isFailing:
		how, logs := "with 5xx from the application, or are cut off", "doproxy logs --pool "+p.Name+" --status 5xx"
		if p.Backend.TCPPort != 0 {
			how, logs = "to connect", "doproxy logs --pool "+p.Name
		} else if rate.ProxyErrors > rate.AppErrors {
			// A request whose client gave up is logged without a 5xx.
			how, logs = "with 5xx from the load balancers, or hang until their clients give up", "doproxy logs --pool "+p.Name
		}
		return found(inventory.EventPoolErrors, fmt.Sprintf("%.0f%% of requests fail %s", 100*rate.Ratio(), how), "see `"+logs+"`")
	case serving == unhealthy:
		return found(inventory.EventPoolDegraded, reach.describeDetour(noun), reach.fix(noun))
	case unhealthy > 0:
		return found(inventory.EventPoolDegraded, fmt.Sprintf("%d of %d %ss are unhealthy and receive no requests", unhealthy, serving, noun), "")
	case isRecoveryUnknown(st, p, rate):
		return found(inventory.EventPoolRecoveryUnknown, "its last requests failed, and there has been no traffic to show a recovery",
			"send a request to the pool, or see `doproxy logs --pool "+p.Name+" --status 5xx`")
	}
	return nil
}

// isRecoveryUnknown reports whether a pool was failing when its traffic stopped.
func isRecoveryUnknown(st *inventory.State, p *inventory.Pool, r verdict.Report) bool {
	return r.IsUnconfirmed && r.Latest() != verdict.Good && !serving.IsUnused(st, p)
}

// isStarting reports whether a pool without serving droplets is new or waking, as opposed to broken.
func isStarting(st *inventory.State, p *inventory.Pool, now time.Time) bool {
	if len(p.PendingRoutes) > 0 { // another pool still has its clients
		return true
	}
	if p.Members != nil {
		return now.Sub(p.Created) < firstCheckTime
	}
	return p.Failures == 0 && !slices.ContainsFunc(st.PoolServers(p.Name), func(d *inventory.Droplet) bool {
		return !d.Phase.Leaving() && (d.Replaces != "" || now.Sub(d.Created) > firstBootTime)
	})
}

// CountServing counts a pool's serving droplets, and those of them that are down on most nodes or on all that report.
func CountServing(st *inventory.State, pool string) (serving, unhealthy int32) {
	enough := max(1, min(st.Nodes.Len(), max(st.Nodes.Len(), st.Members.Len())/2+1))
	for _, d := range st.PoolServers(pool) {
		if d.Phase != inventory.Serving {
			continue
		}
		serving++
		if !d.UnhealthySince.IsZero() || st.CountDown(d) >= enough {
			unhealthy++
		}
	}
	return serving, unhealthy
}
