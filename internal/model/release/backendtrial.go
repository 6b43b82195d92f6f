package release

import (
	"time"

	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// The times of a backend change that one node tests first.
const (
	// BackendLoadTime is how long that node may take to load the change.
	BackendLoadTime = 2 * time.Minute
	// BackendPatience is how long failures that are too few for a verdict prolong the test.
	BackendPatience = 90 * time.Second
	// ProbePatience takes its place once a probe has failed, because each further one may wait for a timeout. Route moves have it too.
	ProbePatience = verdict.MaxProbeTime

	minBackendTrial = 30 * time.Second
	// healthCheckMargin is what a failed health check may take beyond its interval.
	healthCheckMargin = 5 * time.Second
)

// BackendTrialTime returns for how long one node tests a backend at least, if other nodes can be compared with it.
func BackendTrialTime(b inventory.Backend) time.Duration {
	return max(minBackendTrial, TimeToMarkDown(b))
}

// TimeToMarkDown returns the longest that HAProxy takes to mark a server down.
func TimeToMarkDown(b inventory.Backend) time.Duration {
	b = b.WithDefaults()
	return time.Duration(b.Fall)*time.Duration(b.CheckInterval) + healthCheckMargin
}
