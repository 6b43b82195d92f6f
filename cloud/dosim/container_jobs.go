package dosim

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/container/unit"
)

// JobRun is one run of a scheduled job.
type JobRun struct {
	Job, ID   string
	DropletID int
	Image     string // as the user wrote it
	// Ends is in the future while the run is in progress.
	Started, Ends time.Time
	Result        unit.ReleaseStatus
}

// JobRuns returns all runs of jobs, oldest first, including those of deleted droplets.
func (s *Sim) JobRuns() []JobRun {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.state.JobRuns)
}

// callJob handles a request for unit.JobPath.
func (s *Sim) callJob(d *droplet, r *http.Request, now time.Time) (int, any) {
	c, b, name, id := d.Container, d.Behaviour.Container, r.FormValue("name"), r.FormValue("run")
	job, isDeclared := c.Config.Jobs[name]
	if !isDeclared {
		return http.StatusNotFound, nil
	}
	status := unit.JobStatus{IsReady: c.Status.State == unit.Running || c.Status.State == unit.Crashed}
	for _, run := range s.state.JobRuns {
		switch {
		case run.DropletID != d.ID || run.Job != name:
		case now.Before(run.Ends):
			if status.IsBusy = true; run.ID == id {
				status.Run.State = unit.ReleaseRunning
			}
		case run.ID == id:
			status.Run, status.Output = run.Result, strings.FieldsFunc(b.JobLog, func(r rune) bool { return r == '\n' })
		}
	}
	if r.Method == http.MethodPost && !status.IsBusy && status.Run.State == "" {
		ends, result := commandResult(now, time.Duration(b.JobTime), job.Seconds, b.JobExitCode)
		result.LeftProcesses = b.JobLeavesChildren
		s.state.JobRuns = append(s.state.JobRuns, JobRun{name, id, d.ID, c.Config.Name, now, ends, result})
		s.saveSoon()
		if status.IsBusy, status.Run.State = true, unit.ReleaseRunning; b.DropResponses {
			return 0, nil
		}
	}
	return http.StatusOK, status
}

func (s *Sim) runsJob(d *droplet, now time.Time) bool {
	return slices.ContainsFunc(s.state.JobRuns, func(run JobRun) bool { return run.DropletID == d.ID && now.Before(run.Ends) })
}

// interruptJobs ends the runs on a droplet that is powered off or deleted.
func (s *Sim) interruptJobs(d *droplet, now time.Time) {
	for i := range s.state.JobRuns {
		if run := &s.state.JobRuns[i]; run.DropletID == d.ID && now.Before(run.Ends) {
			run.Ends, run.Result = now, unit.ReleaseStatus{State: unit.ReleaseUnknown}
		}
	}
}
