// Package unit defines the status unit, the script that runs a container on a droplet: its configuration, its HTTP protocol, and the
// user data that installs it.
package unit

import "time"

// Port is where the unit listens, on the droplet's private address.
const Port = 7439

// Version is that of the protocol which new droplets speak. A droplet keeps its unit for life, so a version may only add to the protocol,
// and clients must support all earlier ones. The first units report no version. Version 2 adds KillApp, version 3 JobPath,
// version 4 CrashLog and the host scripts, version 5 clean exits and ReleaseStatus.LeftProcesses, version 6 connections, version 7
// Status.Listeners, version 8 the health command, and version 9 CommandPath.
const Version = 9

// A worker's exit with code 0 is clean if it ran for SteadyRun, or did so in one of its two runs before. It restarts after a second, and
// stays Running and healthy meanwhile. Status.CleanExits counts those of the last CleanExitWindow.
const (
	SteadyRun       = 3 * time.Second
	CleanExitWindow = 3 * time.Minute
)

// The unit's paths. All but HealthPath require the header "Authorization: Bearer TOKEN".
const (
	// HealthPath (GET) responds 200 once the application has run for five seconds, also while it is stopping, and 503 otherwise.
	// The status is StatusCommandFails instead of 200 while a worker's Health is neither Healthy nor waived.
	HealthPath = "/health"
	// StatusPath (GET) returns a Status.
	StatusPath = "/status"
	// LogsPath (GET) returns a LogPage. Its parameters are source, and either tail (a number of lines) or after (a cursor).
	LogsPath = "/logs"
)

// Shell scripts for an SSH session on a droplet. The quoted words of a command follow them.
const (
	// ExecScript uses the application's container. It is a format, whose argument is whether the session has a terminal.
	ExecScript = "exec podman exec --interactive --tty=%t --detach-keys= -- app"
	// RunScript uses a new container.
	RunScript = "script=/run/doproxy-container/run.sh; [ -e $script ] || { echo 'doproxy: the status unit is down, or too old for run: " +
		"use exec, or `doproxy rollout restart`' >&2; exit 125; }; exec sh $script"
)

// Action is the path of a POST request without a body. Actions are idempotent, survive a reboot, and return a Status immediately.
type Action string

// The actions.
const (
	// RunRelease starts the release command unless it ever started on this droplet. It responds 409 unless the state is Waiting.
	RunRelease Action = "/release"
	// StartApp lets a droplet with Config.Wait start the application, as soon as it has the image.
	StartApp Action = "/start"
	// StopApp sends the stop signal once, and never SIGKILL. The application does not restart until the next StartApp.
	StopApp Action = "/stop"
	// KillApp sends SIGKILL if the state is Stopping, and otherwise does nothing. See Status.CanKill.
	KillApp Action = "/kill"
)

// State is the state of a droplet's application.
type State string

// The states of the application.
const (
	Installing State = "installing" // the container runtime
	SettingUp  State = "setting-up" // the setup script runs
	Pulling    State = "pulling"
	Waiting    State = "waiting" // for RunRelease or StartApp
	Running    State = "running"
	Crashed    State = "crashed" // it exited, and restarts after a delay
	Failed     State = "failed"  // the setup script has failed, or installing or pulling repeatedly; the unit keeps trying
	Stopping   State = "stopping"
	Stopped    State = "stopped"
)

// ReleaseState is the state of the release command on one droplet. It is empty if the command never started there.
type ReleaseState string

// The states of the release command.
const (
	ReleaseRunning   ReleaseState = "running"
	ReleaseSucceeded ReleaseState = "succeeded"
	ReleaseFailed    ReleaseState = "failed"
	ReleaseUnknown   ReleaseState = "unknown" // a reboot interrupted it
)

// Status describes a droplet's container.
type Status struct {
	Version int   `json:"version,omitempty"`
	State   State `json:"state"`
	// Message explains Failed, or the last error while the unit retries.
	Message string `json:"message,omitempty"`
	// Restarts counts the application's unrequested exits since the boot, other than clean ones. ExitCode is that of the last one.
	Restarts int `json:"restarts"`
	ExitCode int `json:"exit_code"`
	// CleanExits counts a worker's recent clean exits. See SteadyRun.
	CleanExits int `json:"clean_exits,omitempty"`
	// IsConnected means that a worker has held a TCP connection, on which another host has responded, for the last second.
	// ConnectSeconds is how long after its start it first did, or 0.
	IsConnected    bool `json:"connected,omitempty"`
	ConnectSeconds int  `json:"connect_seconds,omitempty"`
	// IsUsuallyConnected means that it has held one for most of the time that it has run since then. A stop does not change it.
	IsUsuallyConnected bool `json:"usually_connected,omitempty"`
	// Listeners are the TCP sockets on which the application listens inside its container.
	Listeners []Socket `json:"listeners,omitempty"`
	// OOMKills counts the processes that the kernel killed for lack of memory in the last hour.
	OOMKills int `json:"oom_kills,omitempty"`
	// Busy is set while a command runs beside the application. None starts after StopApp, other than the shutdown script.
	Busy bool `json:"busy,omitempty"`
	// IsShuttingDown means that only the shutdown script makes the unit Busy.
	IsShuttingDown bool `json:"shutting_down,omitempty"`
	// Health is zero without a health command.
	Health Health `json:"health,omitzero"`
	// ReleaseID is that of the Config.
	ReleaseID string        `json:"release_id,omitempty"`
	Release   ReleaseStatus `json:"release"`
}

// CanKill reports whether the unit supports KillApp.
func (s Status) CanKill() bool { return s.Version >= 2 }

// HasCleanExits reports whether the unit tells clean exits from crashes.
func (s Status) HasCleanExits() bool { return s.Version >= 5 }

// IsUnconnected reports whether a worker is known to run, and never to have connected.
func (s Status) IsUnconnected() bool {
	return s.Version >= 6 && s.State == Running && s.ConnectSeconds == 0
}

// HasCrashLog reports whether the unit has a CrashLog with the application's last exit.
func (s Status) HasCrashLog() bool { return s.Version >= 4 && s.Restarts > 0 }

// ReleaseStatus describes the release command on one droplet.
type ReleaseStatus struct {
	State    ReleaseState `json:"state,omitempty"`
	ExitCode int          `json:"exit_code,omitempty"`
	TimedOut bool         `json:"timed_out,omitempty"` // the unit killed it
	// LeftProcesses means that a job's command exited before its children, which were then killed. The unit checks no other command.
	LeftProcesses bool `json:"left_processes,omitempty"`
}

// Source names a log.
type Source string

// The logs.
const (
	BootLog  Source = "boot"  // the output of cloud-init, apt, the host scripts and the pull
	AppLog   Source = "app"   // the output of the release command, if it ran here, and then of the application
	CrashLog Source = "crash" // the end of AppLog as it was at the application's last crash, with the start of its last seconds
	ExitLog  Source = "exit"  // like CrashLog, for the last clean exit
)

// MaxLines is the largest number of lines in a LogPage.
const MaxLines = 1000

// LogPage is a part of a log, with the oldest line first.
type LogPage struct {
	Lines []Line `json:"lines"`
	// Cursor requests the lines after these. It is never empty.
	Cursor string `json:"cursor"`
	// Dropped counts the lines between the requested cursor and Lines that the unit no longer has.
	Dropped int `json:"dropped,omitempty"`
}

// Line is one line of output, with secrets masked and without control characters.
type Line struct {
	Time time.Time `json:"time"`
	Text string    `json:"text"`
}

// Texts returns the lines without their times.
func (p LogPage) Texts() []string {
	texts := make([]string, len(p.Lines))
	for i, line := range p.Lines {
		texts[i] = line.Text
	}
	return texts
}
