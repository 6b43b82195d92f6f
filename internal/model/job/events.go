package job

import "github.com/doproxy/doproxy/inventory"

const (
	// EventFailed is a condition: a job's last run failed, timed out or has no known result.
	// Severity: warning. Fix: Read its output in `doproxy job list POOL`, then repeat it with `doproxy job run POOL JOB`.
	EventFailed inventory.EventType = "job.failed"
	// EventMissed is a condition: a job's last run could not start in time.
	// Severity: warning. Fix: Start it with `doproxy job run POOL JOB`. Run a framework's scheduler as a worker instead.
	EventMissed inventory.EventType = "job.missed"
	// EventLeftProcesses is a condition: a job's last run left processes behind, which were killed.
	// Severity: warning. Fix: Make its command wait for them. Run a framework's scheduler as a worker instead.
	EventLeftProcesses inventory.EventType = "job.left_processes"
)
