package inventory

import (
	"cmp"
	"slices"
	"time"
)

const jobFolder = "jobs/"

var jobKind = &Kind{
	Layout:   jobFolder + "<pool>/<job>",
	Value:    "a scheduled job's recent runs, or a one-off command, and the end of their output",
	Writer:   "the leader, fenced; `job run`, `job stop`: any node, guarded",
	Lifetime: Kept,
	field:    many(name, func(s *State) *Map[string, *JobHistory] { return &s.Jobs }),
}

// Job is a command that runs in its own container on one of the pool's droplets, on a schedule or on request.
type Job struct {
	Name     string   `json:"name" check:"name"`
	Cron     string   `json:"cron,omitempty" none:"only on request" check:"cron"`
	TimeZone string   `json:"time_zone,omitempty" none:"UTC" check:"time_zone"`
	Command  []string `json:"command" check:"argument" twice:"ok"`
	Timeout  Duration `json:"timeout,omitempty" default:"1h" min:"1s" max:"24h" step:"1s"`
}

// JobState is the state of a job's run.
type JobState string

// The states of a run.
const (
	JobPending   JobState = "pending" // it has no droplet yet
	JobRunning   JobState = "running" // it was assigned to a droplet, and may have started
	JobSucceeded JobState = "succeeded"
	JobFailed    JobState = "failed"  // it exited with an error, or timed out
	JobUnknown   JobState = "unknown" // its droplet reported no result
	JobMissed    JobState = "missed"  // it could not start in time
	JobSkipped   JobState = "skipped" // a maintenance had stopped the pool's work
)

// JobRun is one run of a job.
type JobRun struct {
	// ID is derived from Due unless the run is manual, so droplets recognize a run that the store has lost.
	ID       string    `json:"id"`
	IsManual bool      `json:"manual,omitempty"`
	State    JobState  `json:"state"`
	Due      time.Time `json:"due"`
	Started  time.Time `json:"started,omitzero"`
	Ended    time.Time `json:"ended,omitzero"`
	Droplet  string    `json:"droplet,omitempty"`
	Timeout  Duration  `json:"timeout,omitempty"`
	ExitCode int       `json:"exit_code,omitempty"`
	// LeftProcesses means that processes still ran when the command exited, and were killed with its container.
	LeftProcesses bool `json:"left_processes,omitempty"`
	// Message says why the run is pending or did not succeed, or that it left processes behind.
	Message string   `json:"message,omitempty"`
	Output  []string `json:"output,omitempty"`
}

// IsActive reports whether the run has yet to end.
func (r JobRun) IsActive() bool { return r.State == JobPending || r.State == JobRunning }

// OneOff is a command that a caller has asked to run once. Older versions would delete its record, so it is in features.txt.
type OneOff struct {
	Command []string `json:"command"`
	Timeout Duration `json:"timeout"`
	// By is the identity that requested the command, and StoppedBy the one that asked to stop it.
	By        string `json:"by"`
	StoppedBy string `json:"stopped_by,omitempty"`
}

// JobHistory records the runs of one job.
type JobHistory struct {
	Pool string `json:"pool"`
	Job  string `json:"job"`
	// Schedule is the cron expression and time zone whose due times up to Checked have been handled.
	Schedule string    `json:"schedule,omitempty"`
	Checked  time.Time `json:"checked,omitzero"`
	Runs     []JobRun  `json:"runs,omitempty"` // oldest first
	// IsStopped means that a maintenance had stopped the pool's work when the record was last written. Times that came due since are
	// skipped, even if that maintenance has ended.
	IsStopped bool `json:"stopped,omitempty"`
	// OneOff is set if no template declares the job. The record then has one run, whose ID is Job.
	OneOff *OneOff `json:"one_off,omitempty"`

	Mod Revision `json:"-"`

	unknown unknown
}

func (h *JobHistory) place() (folder, name string)  { return jobFolder, h.Pool + "/" + h.Job }
func (h *JobHistory) header() (*Revision, *unknown) { return &h.Mod, &h.unknown }
func (*JobHistory) check() error                    { return nil }

// IsActive reports whether any run has yet to end.
func (h *JobHistory) IsActive() bool { return slices.ContainsFunc(h.Runs, JobRun.IsActive) }

// OneOffs returns the records of a pool's one-off commands, oldest first.
func (s *State) OneOffs(pool string) (all []*JobHistory) {
	for h := range s.Jobs.Values() {
		if h.Pool == pool && h.OneOff != nil && len(h.Runs) > 0 {
			all = append(all, h)
		}
	}
	slices.SortFunc(all, func(a, b *JobHistory) int {
		return cmp.Or(a.Runs[0].Due.Compare(b.Runs[0].Due), cmp.Compare(a.Job, b.Job))
	})
	return all
}

// WorkGuards returns the guards with which a transaction fails if the result of WorkStoppedBy changes concurrently. It omits quarantined
// pools, whose guards could never hold.
func (s *State) WorkGuards(keys Keys, p *Pool) (guards []Guard) {
	for other := range s.Pools.Values() {
		if key := keys.Pool(other.Name); other.releaseSource() == p.releaseSource() && s.Unreadable[key] == "" {
			guards = append(guards, Guard{Key: key, Mod: other.Mod})
		}
	}
	return guards
}

// JobHistory returns a copy of a job's record, or an empty one.
func (s *State) JobHistory(pool, job string) *JobHistory {
	h := JobHistory{Pool: pool, Job: job}
	if stored := s.Jobs.Get(pool + "/" + job); stored != nil {
		h = *stored
		h.Runs = slices.Clone(h.Runs)
	}
	return &h
}

// RunsJob reports whether a droplet has a run whose result is not recorded yet.
func (s *State) RunsJob(droplet string) bool {
	for h := range s.Jobs.Values() {
		if slices.ContainsFunc(h.Runs, func(r JobRun) bool { return r.State == JobRunning && r.Droplet == droplet }) {
			return true
		}
	}
	return false
}
