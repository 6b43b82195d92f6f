package dosim

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/container/unit"
)

// JobRun is one run of a job, or a one-off command.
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

// killedCode is the exit code of a container after SIGKILL.
const killedCode = 137

// callJob handles a request for unit.JobPath.
func (s *Sim) callJob(d *droplet, r *http.Request, now time.Time) (int, any) {
	name := r.FormValue("name")
	job, isDeclared := d.Container.Config.Jobs[name]
	if !isDeclared {
		return http.StatusNotFound, nil
	}
	if r.Method != http.MethodPost {
		return http.StatusOK, s.jobStatus(d, name, r.FormValue("run"), now)
	}
	return s.startJob(d, name, r.FormValue("run"), job, now)
}

// callCommand handles a request for unit.CommandPath. A one-off command is a job that has the name of its only run.
func (s *Sim) callCommand(d *droplet, r *http.Request, now time.Time) (int, any) {
	if d.Behaviour.Container.FirstUnit || r.URL.Query().Get("key") != d.Container.Config.CommandKey {
		return http.StatusNotFound, nil
	}
	var request unit.CommandRequest
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		return http.StatusBadRequest, nil
	}

	id := r.URL.Query().Get("run")
	if request.Stop {
		s.stopCommand(d, id, now)
	}
	if request.Start == nil {
		return http.StatusOK, s.jobStatus(d, id, id, now)
	}
	return s.startJob(d, id, id, *request.Start, now)
}

func (s *Sim) stopCommand(d *droplet, id string, now time.Time) {
	defer s.saveSoon()
	failed := unit.ReleaseStatus{State: unit.ReleaseFailed}
	i := slices.IndexFunc(s.state.JobRuns, func(run JobRun) bool { return run.DropletID == d.ID && run.ID == id })
	if i < 0 {
		s.state.JobRuns = append(s.state.JobRuns, JobRun{Job: id, ID: id, DropletID: d.ID, Started: now, Ends: now, Result: failed})
		return
	}
	if run := &s.state.JobRuns[i]; now.Before(run.Ends) {
		failed.ExitCode = killedCode
		run.Ends = now
		run.Result = failed
	}
}

func (s *Sim) jobStatus(d *droplet, name, id string, now time.Time) unit.JobStatus {
	state := d.Container.Status.State
	status := unit.JobStatus{IsReady: state == unit.Running || state == unit.Crashed}
	for _, run := range s.state.JobRuns {
		switch {
		case run.DropletID != d.ID || run.Job != name:
		case now.Before(run.Ends):
			if status.IsBusy = true; run.ID == id {
				status.Run.State = unit.ReleaseRunning
			}
		case run.ID == id:
			status.Run = run.Result
			status.Output = strings.FieldsFunc(d.Behaviour.Container.JobLog, func(r rune) bool { return r == '\n' })
		}
	}
	return status
}

// startJob starts a run, unless it has started before or the job is busy.
func (s *Sim) startJob(d *droplet, name, id string, job unit.Job, now time.Time) (int, any) {
	if status := s.jobStatus(d, name, id, now); status.IsBusy || status.Run.State != "" {
		return http.StatusOK, status
	}

	b := d.Behaviour.Container
	ends, result := commandResult(now, time.Duration(b.JobTime), job.Seconds, b.JobExitCode)
	result.LeftProcesses = b.JobLeavesChildren
	status := s.jobStatus(d, name, id, now)
	s.state.JobRuns = append(s.state.JobRuns, JobRun{name, id, d.ID, d.Container.Config.Name, now, ends, result})
	s.saveSoon()
	if b.DropResponses {
		return 0, nil
	}
	status.IsBusy = true
	status.Run.State = unit.ReleaseRunning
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
