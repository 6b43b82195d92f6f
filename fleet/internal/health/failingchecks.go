package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/internal/model/healthcheck"
	"github.com/doproxy/doproxy/inventory"
)

// The first droplets of a template may fail their health check for this long after their creation before it is reported.
const (
	badResponseGrace  = 10 * time.Second
	connectErrorGrace = 45 * time.Second
)

// ReportFailingChecks reports why a pool's new droplets do not become healthy, long before their boot deadline. A template that already
// serves gets half of that deadline, so that an ordinary scale-out raises no condition.
func ReportFailingChecks(p *draft.Pool) {
	var first *inventory.Droplet
	for _, m := range p.Droplets() {
		d := m.Droplet
		if m.IsDropped() || d.Phase != inventory.Booting || d.Status != "active" || d.Reason != "" || !isContainerUp(d) ||
			!p.View.Nodes.HasQuorum(d, inventory.Down) || p.View.Nodes.FailedCheck(d) == "" {
			continue
		}
		if first == nil || cmp.Or(d.Since.Compare(first.Since), cmp.Compare(d.Name, first.Name)) < 0 {
			first = d
		}
	}
	if first == nil {
		return
	}
	result, grace := p.View.Nodes.FailedCheck(first), badResponseGrace
	switch {
	case slices.ContainsFunc(p.View.State.PoolDroplets(p.Name()), func(d *inventory.Droplet) bool {
		return d.Phase == inventory.Serving && d.TemplateHash == first.TemplateHash
	}):
		grace = time.Duration(p.Policy.BootDeadline) / 2
	case healthcheck.IsConnectError(result) && first.Boot == nil:
		grace = connectErrorGrace
	}
	if p.Notes.WaitUntil(p.View.RecordedTime(first.Since).Add(grace)) {
		return
	}
	fix := checkFix(p.Record(), result)
	if healthcheck.IsConnectError(result) && conflict.NeedsPeering(p.View.State, &p.Record().PoolSpec, first) {
		fix = fmt.Sprintf("the load balancers may have no route to the VPC in %s: once it is peered, %s. Otherwise, %s",
			first.Region, conflict.RoutesFix, fix)
	}
	backend := p.Record().BackendOf(first).WithDefaults()
	why := healthcheck.Describe(result, cmp.Or(backend.HealthPort, backend.Port))
	if first.Boot != nil { // its message has the fix
		why = first.Boot.Message
		fix = "see `doproxy logs --app --pool " + p.Name() + "`"
	}
	p.Notes.AddPoolCondition("check failing "+p.Name(), condition.PoolCheckFailing, p.Name(), fmt.Sprintf(
		"new droplet %s fails its health check: %s", first.Name, why)).Fix = fix
}

// isContainerUp is false while a droplet's container is known to be starting or crashing, which explains its failing checks.
func isContainerUp(d *inventory.Droplet) bool { return d.Boot == nil || d.Boot.ListensElsewhere }

// checkFix returns what to look at when a pool's new droplets fail their health check with a result.
func checkFix(p *inventory.Pool, result string) string {
	logs := "; see `doproxy logs --app --pool " + p.Name + "`"
	switch {
	case p.Template.Container == nil:
		return healthcheck.Fix(result)
	case p.Worker && !healthcheck.IsConnectError(result):
		return "check that the container keeps running and passes any health command" + logs
	case p.Worker:
		return "check that the container keeps running, and that firewalls let every load balancer reach that port" + logs
	case healthcheck.IsErrorResponse(result): // it listens
		return cmp.Or(healthcheck.Suggest(result), "check backend.health_path") + logs
	}

	fix := "check the port, backend.health_path and that the application listens on 0.0.0.0"
	if c := p.Template.Container; len(c.Command)+len(c.Entrypoint) > 0 && healthcheck.IsConnectError(result) {
		fix += "; if the command takes no requests, delete the pool and apply it with `worker: true`"
	}
	return fix + logs
}
