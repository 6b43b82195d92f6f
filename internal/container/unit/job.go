package unit

// JobPath returns a JobStatus. Its parameters are name and run, an ID. POST first starts that run, unless it has started before or the
// job is busy. The response is 404 for a job that is not in the Config, and before version 3.
const JobPath = "/job"

// CommandPath (POST) takes a CommandRequest, and returns the JobStatus of a one-off command. Its parameter run is an ID of letters, digits
// and hyphens. The command's output stays out of AppLog. The response is 404 before version 9, and unless the parameter key is
// Config.CommandKey.
const CommandPath = "/command"

// CommandRequest says what to do with a one-off command. The zero value only asks for its status.
type CommandRequest struct {
	// Start starts the command, unless the run has started or was stopped before.
	Start *Job `json:"start,omitempty"`
	// Stop kills the command with SIGKILL. A run that has not started fails, and never starts.
	Stop bool `json:"stop,omitempty"`
}

// Job is a command that the unit runs on request.
type Job struct {
	Command []string `json:"command"`
	Seconds int      `json:"seconds"` // its timeout
}

// JobStatus describes a job, and one of its runs, on one droplet.
type JobStatus struct {
	IsReady bool `json:"ready"` // the application has started, and has not been told to stop
	IsBusy  bool `json:"busy"`  // some run of the job is in progress
	// Run is empty unless it is among the job's last 100 here.
	Run ReleaseStatus `json:"run"`
	// Output has the last lines of the job's latest run once it has ended, with secrets masked. A reboot loses them.
	Output []string `json:"output"`
}
