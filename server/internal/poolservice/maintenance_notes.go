package poolservice

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/phrase"
)

// noteOwner says who can end a pool's manual maintenance, if another caller began it.
func noteOwner(p *inventory.Pool, caller string) []string {
	owner := p.ManualMaintenance.By
	if owner == caller {
		return nil
	}
	return []string{fmt.Sprintf("this request does not take the maintenance over: only %s or an admin can end it", owner)}
}

func noteAllowed(p *inventory.Pool) []string {
	if m := p.Backend.Maintenance; m == nil || len(m.Allow) == 0 {
		return nil
	}
	return []string{"clients in backend.maintenance.allow still reach the application"}
}

// noteLinked names the linked pools that keep taking requests.
func noteLinked(st *inventory.State, p *inventory.Pool) (notes []string) {
	for _, linked := range linkedWith(st, p) {
		switch {
		case linked.Worker:
		case linked.Backend.TCPPort != 0:
			notes = append(notes, fmt.Sprintf("the linked TCP pool %s keeps serving", linked.Name))
		case !linked.IsInMaintenance():
			notes = append(notes, fmt.Sprintf("the linked pool %s keeps serving. To stop that, run `doproxy maintenance on %[1]s`", linked.Name))
		}
	}
	return notes
}

// noteWork names the workers and scheduled jobs that the maintenance of p does not stop.
func noteWork(st *inventory.State, p *inventory.Pool, caller *auth.Identity) []string {
	if p.ManualMaintenance.StopsWork {
		return noteUnlinkedWorkers(st, p, caller)
	}
	if st.WorkStoppedBy(p) != nil {
		return nil
	}

	var workers, jobs []string
	for _, member := range release.Group(st, p) {
		jobs = append(jobs, scheduledJobs(member)...)
		if member.Worker {
			workers = append(workers, "worker pool "+member.Name)
		}
	}
	names := ""
	if running := slices.Concat(workers, jobs); len(running) > 0 {
		names = " (" + phrase.List(running) + ")"
	}
	return []string{"workers and scheduled jobs keep running" + names + ". To stop them, add --stop-work"}
}

// noteUnlinkedWorkers names the running worker pools that have a release of their own, and may use the same database.
func noteUnlinkedWorkers(st *inventory.State, p *inventory.Pool, caller *auth.Identity) []string {
	var names []string
	group := release.Group(st, p)
	for _, other := range st.SortedPools() {
		isUnlinked := other.Template.Source() == "" && !slices.Contains(group, other)
		hasWorkers := other.Worker && other.Desired > 0
		if isUnlinked && hasWorkers && caller.Covers(other.Name) {
			names = append(names, other.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []string{"worker pools that are not linked to " + p.Name + " keep running: " + phrase.ShortList(names)}
}

// noteOtherStop says which pool keeps the work of a group stopped once the maintenance of p has ended.
func noteOtherStop(st *inventory.State, p *inventory.Pool) []string {
	after := *st
	after.Pools.Set(p.Name, p)
	stopper := after.WorkStoppedBy(p)
	if stopper == nil {
		return nil
	}
	return []string{"workers and scheduled jobs stay stopped until `doproxy maintenance off " + stopper.Name + "`"}
}

func scheduledJobs(p *inventory.Pool) (names []string) {
	if p.Template.Container == nil {
		return nil
	}
	for _, job := range p.Template.Container.Jobs {
		if job.Cron != "" {
			names = append(names, "job "+job.Name+" of "+p.Name)
		}
	}
	return names
}

// noteUnresponsive names the load balancers that no operation can wait for.
func noteUnresponsive(st *inventory.State) (notes []string) {
	for _, name := range slices.Sorted(st.Members.Keys()) {
		if st.Nodes.Get(name) == nil {
			notes = append(notes, name+" is unresponsive. If its HAProxy is still serving, it gets this change only once its agent is back")
		}
	}
	return notes
}
