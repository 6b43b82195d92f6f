package job

import "github.com/doproxy/doproxy/inventory"

const (
	// EventFailed is a condition: a job's last run failed, timed out or has no known result.
	// Severity: warning. Fix: Read its output in `doproxy job list POOL`, then repeat it with `doproxy job run POOL JOB`.
	EventFailed inventory.EventType = "job.failed"
	// EventMissed is a condition: a job's last run could not start in time.
	// Severity: warning. Fix: Start it with `doproxy job run POOL JOB`.
	EventMissed inventory.EventType = "job.missed"
)
