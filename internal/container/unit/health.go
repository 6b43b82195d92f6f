package unit

import (
	"net/http"
	"strconv"
	"time"
)

// A worker's health command runs at each multiple of HealthInterval, or of HealthStartInterval while its state is Starting. After
// HealthTimeout it has failed. Whatever it has started is killed when it ends. These are Docker's defaults.
const (
	HealthInterval      = 30 * time.Second
	HealthStartInterval = 5 * time.Second
	HealthTimeout       = 30 * time.Second
	// HealthRetries is how many failures in a row make a worker Unhealthy.
	HealthRetries = 3
)

// StatusCommandFails is the HTTP status of HealthPath for a worker that runs, and does not pass its health command.
const StatusCommandFails = http.StatusFailedDependency

// WaiveHealth lets a worker pass HealthPath regardless of its health command, until that next succeeds or the droplet reboots.
const WaiveHealth Action = "/waive"

// RestartPath is the path of RestartIfUnhealthy.
const RestartPath = "/restart"

// RestartIfUnhealthy restarts a worker that has been Unhealthy for a duration, and gives it as long again to exit. The worker is then
// Starting, so it restarts only once until its command has succeeded again.
func RestartIfUnhealthy(duration time.Duration) Action {
	return Action(RestartPath + "?seconds=" + strconv.Itoa(int(duration.Seconds())))
}

// HealthState is what a worker's health command has shown. It is empty without one, and until the application starts.
type HealthState string

// The states of a worker's health. A clean exit does not change them.
const (
	Starting  HealthState = "starting" // the command has not succeeded since the application started
	Healthy   HealthState = "healthy"
	Unhealthy HealthState = "unhealthy"
)

// Health has the results of a worker's health command.
type Health struct {
	State    HealthState `json:"state"`
	IsWaived bool        `json:"waived,omitempty"`
	// Failures counts those since the last success. The other members describe the last of them.
	Failures int  `json:"failures,omitempty"`
	ExitCode int  `json:"exit_code,omitempty"`
	TimedOut bool `json:"timed_out,omitempty"`
	// Output has the last ten lines, shortened and with secrets masked. AppLog has them too.
	Output []string `json:"output,omitempty"`
}

// IsLacking reports whether a worker has a health command, and is not Healthy.
func (h Health) IsLacking() bool { return h.State == Starting || h.State == Unhealthy }
