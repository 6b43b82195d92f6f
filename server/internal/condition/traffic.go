package condition

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// firstCheckTime is serving.FirstBootTime for a new pool of existing servers.
const firstCheckTime = 2 * time.Minute

// OfTraffic returns the worst problem that a pool's clients have, or nil.
func OfTraffic(st *inventory.State, p *inventory.Pool, now time.Time) *inventory.Condition {
	if st.Err != nil {
		return &Blockers(st, nil)[0]
	}
	found := func(kind inventory.EventType, message, fix string) *inventory.Condition {
		return new(condition.Cap(st, ofPool(kind, p.Name, time.Time{}, message, fix)))
	}
	serving, unhealthy := CountServing(st, p.Name)
	rate := verdict.ReportOf(st, p.Name)
	isFailing := rate.IsBad(verdict.Health)
	noun := serverNoun(p)
	inspect := inspectFix(p, serving)
	var reach poolReach
	if serving == unhealthy {
		reach = reachOf(st, p.Name)
	}
	renamed := OfRename(st, p)
	switch {
	case p.IsInMaintenance():
		return new(ofMaintenance(st, p))
	case p.IsStopped():
		return ofStoppedWorkers(st, p)
	case serving == 0 && p.Desired == 0 && p.Members == nil:
		if isFailing && !p.StartsOnDemand() {
			return found(inventory.EventPoolEmpty, "clients get errors. The pool is scaled to zero", "`doproxy scale "+p.Name+"=1`")
		}
	case serving == 0 && (!isFailing || p.StartsOnDemand()) && isStarting(st, p, now):
		return found(inventory.EventPoolEmpty, "no "+noun+" is serving yet", "")
	case p.Worker && (unhealthy > 0 || serving == 0):
		return found(describeWorkers(st, p, serving, unhealthy))
	case serving == unhealthy && isBypassed(st, p):
		return found(inventory.EventPoolDegraded, "other pools serve all clients. No "+noun+" is healthy", inspect)
	case serving == unhealthy && !reach.servesAllClients():
		return found(inventory.EventPoolDown, reach.describeOutage(noun), cmp.Or(reach.fix(noun), inspect))
	case isFailing:
		return found(describeErrors(st, p, rate))
	case renamed != nil && renamed.Type == condition.HostRejected:
		return renamed
	case serving == unhealthy:
		return found(inventory.EventPoolDegraded, reach.describeDetour(noun), reach.fix(noun))
	case unhealthy > 0:
		return found(inventory.EventPoolDegraded,
			fmt.Sprintf("the healthy %ss get all requests. %d of %d are unhealthy", noun, unhealthy, serving), "")
	case isRecoveryUnknown(st, p, rate):
		return found(inventory.EventPoolRecoveryUnknown, "the last requests failed. There has been no traffic to show a recovery",
			"send a request to the pool, or see `doproxy logs --pool "+p.Name+" --status 5xx`")
	case !p.Worker && release.MayStillFail(st, p, verdict.Gross.Ratio, now):
		return found(inventory.EventPoolRecoveryUnknown, "its release was failing, and no traffic has shown a recovery. "+
			release.CurrentRollout(st, p).Guard.Message, "deploy a fix, or send requests to the pool if it has recovered")
	}
	return nil
}

// ofMaintenance returns the condition of a pool in maintenance. Its fix names everything that keeps the page up.
func ofMaintenance(st *inventory.State, p *inventory.Pool) inventory.Condition {
	const message, unsetKey = "clients get the maintenance page", "set backend.maintenance.enabled to false"
	manual := p.ManualMaintenance
	if manual == nil {
		return ofPool(inventory.EventPoolMaintenance, p.Name, time.Time{}, message, unsetKey)
	}

	fix := "`doproxy maintenance off " + p.Name + "`"
	if p.Backend.EnablesMaintenance() {
		fix += ", and " + unsetKey
	}
	text := message
	if manual.StopsWork {
		text += ", and scheduled jobs and linked workers " + describeStop(st, release.Group(st, p)...)
	}
	text += ". Maintenance was " + manual.String()
	if p.IsEndingMaintenance() {
		text += ", and it ends once the declared checks pass"
	}
	return ofPool(inventory.EventPoolMaintenance, p.Name, manual.Since, text, fix)
}

// describeStop says whether the workers and jobs of some pools have stopped yet.
func describeStop(st *inventory.State, pools ...*inventory.Pool) string {
	for _, p := range pools {
		for _, d := range st.PoolDroplets(p.Name) {
			if p.Worker || st.RunsJob(d.Name) {
				return "are stopping (" + d.Name + " still works)"
			}
		}
	}
	return "are stopped"
}

// ofStoppedWorkers returns the condition of a stopped worker pool, or nil if it is about to resume.
func ofStoppedWorkers(st *inventory.State, p *inventory.Pool) *inventory.Condition {
	stopper := st.WorkStoppedBy(p)
	if stopper == nil {
		return nil
	}
	message := "its workers " + describeStop(st, p) + " for the maintenance of pool " + stopper.Name
	fix := "`doproxy maintenance off " + stopper.Name + "`"
	return new(ofPool(inventory.EventPoolMaintenance, p.Name, stopper.ManualMaintenance.Since, message, fix))
}

// describeWorkers returns the condition of a worker pool that has unhealthy droplets, or none that serves.
func describeWorkers(st *inventory.State, p *inventory.Pool, serving, unhealthy int32) (kind inventory.EventType, message, fix string) {
	logs := "see `doproxy logs --app --pool " + p.Name + "`"
	failure := healthFailure(st, p)
	switch {
	case failure == nil && serving == unhealthy:
		return inventory.EventPoolDown, "no worker is running", logs
	case failure == nil:
		return inventory.EventPoolDegraded, fmt.Sprintf("%d of %d workers are not running", unhealthy, serving), ""
	case serving == unhealthy:
		return inventory.EventPoolDown, "no worker is healthy: " + failure.Message, "check the queue that the workers use, and " + logs
	}
	return inventory.EventPoolDegraded, fmt.Sprintf("%d of %d workers are not healthy: %s", unhealthy, serving, failure.Message), logs
}

// healthFailure returns why the first of a pool's serving workers fails its health command, or nil.
func healthFailure(st *inventory.State, p *inventory.Pool) *inventory.HealthFailure {
	for _, d := range st.PoolDroplets(p.Name) {
		if d.Phase == inventory.Serving && d.HealthFailure != nil {
			return d.HealthFailure
		}
	}
	return nil
}

func serverNoun(p *inventory.Pool) string {
	if p.Members != nil {
		return "member"
	}
	return "droplet"
}

// inspectFix says where to look when none of a pool's serving droplets is healthy.
func inspectFix(p *inventory.Pool, serving int32) string {
	switch {
	case serving == 0:
		return "see `doproxy events " + p.Name + "`"
	case p.Template.Container != nil:
		return "see `doproxy logs --app --pool " + p.Name + "`"
	}
	return "check the application on the " + serverNoun(p) + "s"
}

// describeErrors returns the condition of a pool whose failures reach the threshold.
func describeErrors(st *inventory.State, p *inventory.Pool, r verdict.Report) (kind inventory.EventType, message, fix string) {
	how, logs := describeFailures(p, r)
	fix = "see `" + logs + "`"
	if b, isBurst := verdict.BurstOf(st, p.Name); isBurst {
		return condition.PoolFewErrors, fmt.Sprintf("%d requests to %s have failed %s", b.Failures, b.Path, how), fix
	}

	counts := r.Counts()
	message = fmt.Sprintf("%.0f%% of requests fail %s (%d of %d)", 100*r.Ratio(), how, counts.Failures, counts.Requests)
	return inventory.EventPoolErrors, message + verdict.DescribePaths(verdict.ReportedPaths(st, p.Name)), fix
}

// describeFailures says how most of a pool's failed requests have failed, and returns the command that tells most about why.
func describeFailures(p *inventory.Pool, r verdict.Report) (how, logs string) {
	logs = "doproxy logs --pool " + p.Name
	isOfProxy := r.ProxyErrors > r.AppErrors
	switch {
	case p.Backend.TCPPort != 0:
		return "to connect", logs
	case isOfProxy && 2*r.Abandoned > r.ProxyErrors:
		return "because they hang until their clients give up", logs
	case isOfProxy:
		return "with 5xx from the load balancers", logs // older nodes do not tell abandoned requests apart, which are logged without a 5xx
	case 2*r.CutOff > r.AppErrors:
		return "because the application cuts off its responses", logs
	case p.Template.Container != nil:
		return "with 5xx from the application", "doproxy logs --app --pool " + p.Name
	}
	return "with 5xx from the application", logs + " --status 5xx"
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
		return !d.Phase.Leaving() && (d.Replaces != "" || now.Sub(d.Created) > serving.FirstBootTime)
	})
}

// CountServing counts a pool's serving droplets, and those of them that are down on most nodes or on all that report, or fail
// their health command.
func CountServing(st *inventory.State, pool string) (serving, unhealthy int32) {
	enough := max(1, min(st.Nodes.Len(), max(st.Nodes.Len(), st.Members.Len())/2+1))
	for _, d := range st.PoolServers(pool) {
		if d.Phase != inventory.Serving {
			continue
		}
		serving++
		if !d.UnhealthySince.IsZero() || d.HealthFailure != nil || st.CountDown(d) >= enough {
			unhealthy++
		}
	}
	return serving, unhealthy
}
