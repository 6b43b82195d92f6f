package config

import (
	"net/netip"
	"strings"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

// RateLimit is how many requests of one client a backend takes.
type RateLimit struct {
	Requests int
	Period   time.Duration // whole seconds
	// Exempt are networks without a limit.
	Exempt []netip.Prefix `option:"backend.rate_limit.exempt"`
}

func newRateLimit(l *inventory.RateLimit) *RateLimit {
	if l == nil {
		return nil
	}
	with := schema.WithDefaults(*l)
	return &RateLimit{Requests: with.Requests, Period: time.Duration(with.Period), Exempt: prefixes(l.Exempt)}
}

// RetryAfter is the number of seconds that a rejected client is asked to wait.
func (l *RateLimit) RetryAfter() int { return int(max(1, l.Period/time.Second)) }

// limitsSocket returns where a worker hands its counters of clients to the one that takes its place. It is beside the socket of the runtime
// API, and its path is no longer, since such a path has a limit.
func limitsSocket(adminSocket string) string {
	base := strings.TrimSuffix(adminSocket, ".sock")
	return base[:min(len(base), maxSocketPath-len(".peer"))] + ".peer"
}
