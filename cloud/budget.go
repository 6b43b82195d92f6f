package cloud

import (
	"slices"
	"sync"
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
)

// Class says what a call to the cloud is for. Lower classes go first when calls are scarce.
type Class int

const (
	// Failover calls move the addresses that clients connect to.
	Failover Class = iota
	// Delete calls end what costs money.
	Delete
	// Create calls create droplets.
	Create
	// Poll calls read: lists and gets.
	Poll

	classes
)

func (c Class) String() string {
	return [...]string{"failover", "delete", "create", "poll"}[c]
}

// MinuteLimit is the API's limit for any minute, which no answer mentions. Source:
// DigitalOcean API v2, "Rate limit": 5,000 calls an hour, which each answer reports, and
// 250 a minute.
const MinuteLimit = 250

// reserve is the share of the token's calls, in percent, that each class must leave to
// the classes before it.
var reserve = [classes]int{Failover: 0, Delete: 4, Create: 10, Poll: 20}

// Budget counts the calls of a token, which all nodes use, and divides
// them among the classes. Whoever calls the cloud spends from it; planners check it first.
// The zero Budget is that of a token whose limit was never reported. Its methods are
// safe for concurrent use.
type Budget struct {
	mu        sync.Mutex
	sent      []time.Time // own calls of the last minute, oldest first
	limit     int
	remaining int
	reset     time.Time
	known     bool      // limit, remaining and reset were reported
	probed    time.Time // the last call since they were; zero if there was none
	hold      time.Time
	readings  []reading // of the last minute
}

// reading is how many calls remained of the hour's limit at a time.
type reading struct {
	at        time.Time
	remaining int
}

// Allowance is what one class may do now: N calls or, if N is 0, none before Until.
type Allowance struct {
	N     int
	Until time.Time
}

// Allowances has the Allowance of each class.
type Allowances [classes]Allowance

// Spend counts a call that is sent now.
func (b *Budget) Spend(now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.expire(now)
	b.sent = append(b.sent, now)
	if b.known {
		b.remaining, b.probed = max(0, b.remaining-1), now
	}
}

// ObserveLimit records what an answer reported: the hour's limit, the calls that remain of
// it, and when the oldest call expires.
func (b *Budget) ObserveLimit(limit, remaining int, reset, now time.Time) {
	if limit <= 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.setLimit(limit, remaining, reset, now)
	b.readings = append(b.readings, reading{now, remaining})
}

// sharedAllowance returns what all users of the token have left of perMinute calls. No response reports that, but the hour's remainder
// falls with each call. The result is too high by the calls that expired from the hour meanwhile.
func (b *Budget) sharedAllowance(perMinute int) Allowance {
	a := Allowance{N: perMinute}
	for _, r := range b.readings {
		used := r.remaining - b.remaining
		if b.remaining <= 0 || used > MinuteLimit { // not a count: see setLimit
			continue
		}
		a.N = min(a.N, max(0, perMinute-used))
		if used >= perMinute {
			a.Until = timing.Later(a.Until, r.at.Add(time.Minute))
		}
	}
	return a
}

// setLimit sets what is known of the hour's limit. The API reports that no calls remain of the hour
// when the calls of the minute are used up, too, and nothing shows which of the two it is: no calls counts for
// a minute at most. Then a probe finds out; see hourlyAllowance.
// Source: DigitalOcean API v2, "Rate limit".
func (b *Budget) setLimit(limit, remaining int, reset, now time.Time) {
	if most := now.Add(time.Minute); remaining <= 0 && reset.After(most) {
		reset = most
	}
	b.limit, b.remaining, b.reset, b.known, b.probed = limit, remaining, reset, true, time.Time{}
}

// RestoreLimit records what the last answer to another process reported, unless this one
// knows of fewer calls or reset has passed. Without it a new leader would spend on its first
// lists the calls that the former one had left for a failover.
func (b *Budget) RestoreLimit(limit, remaining int, reset, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if limit <= 0 || !now.Before(reset) || b.known && now.Before(b.reset) && b.remaining <= remaining {
		return
	}
	if most := now.Add(time.Hour); reset.After(most) {
		reset = most // the other process's clock is ahead
	}
	b.setLimit(limit, remaining, reset, now)
}

// Hold stops calls until a time, because the cloud has rejected one until then. The limit may be that of one endpoint, so a failover
// still tries its call, and its planner waits only if its own calls are rejected.
func (b *Budget) Hold(until time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hold = timing.Later(until, b.hold)
	if b.remaining <= 0 && b.reset.After(until) {
		b.reset = until // the cloud knows better than the minute of setLimit
	}
}

// Allowances returns what each class may do now.
func (b *Budget) Allowances(now time.Time) (all Allowances) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.expire(now)
	for c := range classes {
		perMinute := MinuteLimit * (100 - reserve[c]) / 100
		a := Allowance{N: max(0, perMinute-len(b.sent))}
		if a.N == 0 {
			a.Until = b.sent[len(b.sent)-perMinute].Add(time.Minute)
		}
		if c != Failover { // it never waits because of an estimate
			shared := b.sharedAllowance(perMinute)
			a = Allowance{N: min(a.N, shared.N), Until: timing.Later(a.Until, shared.Until)}
		}
		hourly, until := b.hourlyAllowance(c, now)
		if hourly == 0 {
			a.Until = timing.Later(a.Until, until)
		}
		a.N = min(a.N, hourly)
		if now.Before(b.hold) && c != Failover {
			a = Allowance{Until: timing.Later(a.Until, b.hold)}
		}
		all[c] = a
	}
	return all
}

// probeTimeout is how long the answer to a probe is waited for; see hourlyAllowance.
const probeTimeout = 10 * time.Second

// hourlyAllowance returns how many calls a class may send of the hour's limit and, if that
// is none, when it may again.
//
// At reset the oldest call expires, and others follow. How many remain then is known only
// from the answer to one more call, the probe. Until it is answered, a class that must leave
// calls to others sends no second one. A class that leaves none does not wait when no calls
// remain: the cloud refuses its calls if it must, and says until when.
func (b *Budget) hourlyAllowance(c Class, now time.Time) (n int, until time.Time) {
	left := max(0, b.remaining-b.limit*reserve[c]/100)
	switch {
	case !b.known:
		return MinuteLimit, time.Time{}
	case reserve[c] == 0 && (left == 0 || !now.Before(b.reset)):
		return MinuteLimit, time.Time{}
	case now.Before(b.reset):
		return left, b.reset
	case left > 0:
		return left, time.Time{}
	case b.probed.Before(b.reset), !now.Before(b.probed.Add(probeTimeout)):
		return 1, time.Time{}
	}
	return 0, b.probed.Add(probeTimeout)
}

// Usage returns the hour's limit and what remains of it, as last reported (limit is 0
// before that), and the number of calls sent in the last minute.
func (b *Budget) Usage(now time.Time) (limit, remaining int, reset time.Time, minute int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.expire(now)
	return b.limit, b.remaining, b.reset.Round(0), len(b.sent)
}

// expire removes calls older than a minute.
func (b *Budget) expire(now time.Time) {
	n := 0
	for n < len(b.sent) && now.Sub(b.sent[n]) >= time.Minute {
		n++
	}
	b.sent = b.sent[n:]
	b.readings = slices.DeleteFunc(b.readings, func(r reading) bool { return now.Sub(r.at) >= time.Minute })
}
