package observe

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/inventory/schema"
)

// Settings are the leader's timeouts and bounds for all pools. A zero field means its default.
type Settings struct {
	// PollBusy is the interval for listing droplets while changes are in progress.
	PollBusy time.Duration `name:"poll_interval" default:"5s" min:"10ms" max:"1m"`
	// PollIdle is the interval for listing droplets while idle.
	PollIdle time.Duration `name:"poll_interval_idle" default:"1m" min:"10ms" max:"1h"`
	// CreateTimeout is how long one create call may take.
	//
	// It counts from the moment that is recorded as the droplet's Asked.
	CreateTimeout time.Duration `name:"create_timeout" default:"30s" min:"1s" max:"10m"`
	// RecreateDelay is how long a droplet must stay unlisted before a create call without a response is retried.
	//
	// It must exceed the lag of the cloud's list.
	RecreateDelay time.Duration `name:"settle" default:"30s" min:"10ms" max:"1h"`
	// RemoveDeadline is how long a deletion waits for all nodes to remove the droplet from HAProxy.
	RemoveDeadline time.Duration `name:"remove_deadline" default:"30s" min:"10ms" max:"1h"`
	// RetryMin is the backoff after a rejected create, doubled each time.
	RetryMin time.Duration `name:"backoff_min" default:"5s" min:"10ms" max:"1h"`
	// RetryMax is the maximum backoff.
	RetryMax time.Duration `name:"backoff_max" default:"5m" min:"10ms" max:"24h"`

	// CallTimeout bounds every other call to the cloud. Default 30 s.
	CallTimeout time.Duration
	// ListLag is how long lists may omit a new droplet. Default 30 s.
	ListLag time.Duration
	// StopAfter is the number of consecutive failures that stops a pool's creates. Negative means never. Default 10.
	StopAfter int
	// EarlyDeath is how long a droplet must serve before its loss no longer counts as a failure. Default 10 min.
	EarlyDeath time.Duration
	// PollFirst is the initial polling interval for a pending change, which grows to PollBusy. Default 1 s, or PollBusy if shorter.
	PollFirst time.Duration

	// CreateParallel is how many create calls of one pool may be in progress.
	// Default 4.
	CreateParallel int
	// CallParallel is how many deletes, gets and adoptions may be in progress, and
	// GetParallel how many of these may be gets. Defaults 16, 10.
	CallParallel, GetParallel int
	// MinBatch is the minimum size of a bulk deletion. Negative disables them. Default 20.
	MinBatch int
	// VanishGuard is the number of known droplets from which an empty list suspends creates and marks nothing as lost, since the token may
	// be another account's. Negative disables it. Default 3.
	VanishGuard int
}

// WithDefaults returns the settings with the default in each field that is zero.
func (s Settings) WithDefaults() Settings {
	s = schema.WithDefaults(s)
	def := func(d *time.Duration, value time.Duration) {
		if *d == 0 {
			*d = value
		}
	}
	def(&s.CallTimeout, 30*time.Second)
	def(&s.ListLag, 30*time.Second)
	def(&s.EarlyDeath, 10*time.Minute)
	def(&s.PollFirst, min(time.Second, s.PollBusy))
	count := func(n *int, value int) {
		if *n == 0 {
			*n = value
		}
	}
	count(&s.CreateParallel, 4)
	count(&s.CallParallel, 16)
	count(&s.GetParallel, 10)
	count(&s.MinBatch, 20)
	count(&s.VanishGuard, 3)
	count(&s.StopAfter, 10)
	return s
}

// Validate reports the first invalid setting.
func (s Settings) Validate() error {
	s = s.WithDefaults()
	for _, f := range []struct {
		name string
		d    time.Duration
	}{
		{"create timeout", s.CreateTimeout},
		{"call timeout", s.CallTimeout},
		{"settle", s.RecreateDelay},
		{"list lag", s.ListLag},
		{"remove deadline", s.RemoveDeadline},
		{"retry min", s.RetryMin},
		{"retry max", s.RetryMax},
		{"early death", s.EarlyDeath},
		{"poll first", s.PollFirst},
		{"poll busy", s.PollBusy},
		{"poll idle", s.PollIdle},
	} {
		if f.d < 0 {
			return fmt.Errorf("%s is %s: it must not be negative", f.name, f.d)
		}
	}
	for _, f := range []struct {
		name string
		n    int
	}{
		{"create parallel", s.CreateParallel},
		{"call parallel", s.CallParallel},
		{"get parallel", s.GetParallel},
	} {
		if f.n < 0 {
			return fmt.Errorf("%s is %d: it must be at least 1", f.name, f.n)
		}
	}
	if s.RetryMax < s.RetryMin {
		return fmt.Errorf("retry max %s is below retry min %s", s.RetryMax, s.RetryMin)
	}
	return nil
}
