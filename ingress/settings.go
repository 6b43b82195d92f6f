package ingress

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/control"
)

// Bounds of the hold-down: no move waits longer for the last one than
// holdDownMax, and moves older than movesKept are forgotten.
const (
	holdDownMax = 2 * time.Minute
	movesKept   = 10 * time.Minute
)

// giveUpAfter is how long the cloud may take to bring an address to a node before
// another one is to get it.
const giveUpAfter = 20 * time.Second

// longestReadPause bounds the pause between two reads of an address that is moving.
const longestReadPause = 5 * time.Second

// busyRetry bounds the pause before an address is assigned again while an event is
// pending: it is without a holder meanwhile.
const busyRetry = 10 * time.Second

// createsHourly is how often one DNS record is created within an hour before each
// further time waits for createPause.
const createsHourly, createPause = 10, 5 * time.Minute

// Settings are the leader's own times. A zero value means the default named.
type Settings struct {
	// CallTimeout bounds every call to the cloud. Default 10 s.
	CallTimeout time.Duration
	// AuditEvery is how often all reserved IPs are listed, DNSAuditEvery how often
	// the records of each name are. Defaults 30 s, 60 s.
	AuditEvery, DNSAuditEvery time.Duration
	// VerifyEvery is the pause before a get of an address whose assignment the cloud
	// took and does not show yet, doubled with each get up to 5 s.
	// VerifyFor is how long that may take before it is assigned again. Defaults
	// 200 ms, 10 s.
	VerifyEvery, VerifyFor time.Duration
	// RetryMin and RetryMax bound the pause after a call that failed: RetryMin
	// after the first, doubled with each more. Defaults 200 ms, 30 s.
	RetryMin, RetryMax time.Duration
	// RefusedFor is how long an address is not given to a node that the cloud
	// refused it, unless it must leave its holder. Default 5 min.
	RefusedFor time.Duration
	// Settle is how long after a DNS change's deadline the cloud's records must
	// not show it before it is taken for not done. It must exceed the lag of the
	// cloud's lists. Default 5 s.
	Settle time.Duration
	// ListFresh is how old a list of a name's records may be for a record to be
	// deleted on its word. Default 5 s.
	ListFresh time.Duration
}

func (s Settings) withDefaults() Settings {
	for _, f := range s.fields() {
		if *f.d == 0 {
			*f.d = f.value
		}
	}
	return s
}

type field struct {
	name  string
	d     *time.Duration
	value time.Duration
}

func (s *Settings) fields() []field {
	return []field{
		{"call timeout", &s.CallTimeout, 10 * time.Second},
		{"audit every", &s.AuditEvery, 30 * time.Second},
		{"DNS audit every", &s.DNSAuditEvery, time.Minute},
		{"verify every", &s.VerifyEvery, 200 * time.Millisecond},
		{"verify for", &s.VerifyFor, 10 * time.Second},
		{"retry min", &s.RetryMin, 200 * time.Millisecond},
		{"retry max", &s.RetryMax, 30 * time.Second},
		{"rejection backoff", &s.RefusedFor, 5 * time.Minute},
		{"settle", &s.Settle, 5 * time.Second},
		{"list fresh", &s.ListFresh, 5 * time.Second},
	}
}

// Validate names the first setting that cannot be.
func (s Settings) Validate() error {
	for _, f := range s.fields() {
		if *f.d < 0 {
			return fmt.Errorf("ingress: %s is %s: it must not be negative", f.name, *f.d)
		}
	}
	if s = s.withDefaults(); s.RetryMax < s.RetryMin {
		return fmt.Errorf("ingress: retry max %s is below retry min %s: raise it", s.RetryMax, s.RetryMin)
	}
	return nil
}

// backoff is the pause after so many failures in a row.
func (s Settings) backoff(failures int) time.Duration {
	return control.Backoff(failures, s.RetryMin, s.RetryMax)
}
