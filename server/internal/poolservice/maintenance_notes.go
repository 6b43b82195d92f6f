package poolservice

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/phrase"
)

const stopWorkGuide = "`doproxy help docs/databases.md#move-the-database`"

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

// noteStillRunning names what a pool's maintenance does not stop: linked pools and scheduled jobs.
func noteStillRunning(st *inventory.State, p *inventory.Pool) (notes []string) {
	var running []string
	jobs := scheduledJobs(p)
	for _, linked := range linkedWith(st, p) {
		jobs = append(jobs, scheduledJobs(linked)...)
		switch {
		case linked.Worker:
			running = append(running, "worker pool "+linked.Name)
		case linked.Backend.TCPPort != 0:
			notes = append(notes, fmt.Sprintf("the linked TCP pool %s keeps serving", linked.Name))
		case !linked.IsInMaintenance():
			notes = append(notes, fmt.Sprintf("the linked pool %s keeps serving. To stop that, run `doproxy maintenance on %[1]s`", linked.Name))
		}
	}

	names := ""
	if running = append(running, jobs...); len(running) > 0 {
		names = " (" + phrase.List(running) + ")"
	}
	return append(notes, "workers and scheduled jobs keep running"+names+". To stop them, see "+stopWorkGuide)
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
