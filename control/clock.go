package control

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
)

// follow is the share of the time that passes, as a divisor, by which a Clock may
// go faster or slower so as to come back to the wall clock.
const follow = 10

// Clock is the clock of one term of leadership. It begins with the time of the
// wall clock and counts on with the monotonic clock, so that setting the wall
// clock makes nothing look older or newer than it is: a deadline does not pass at
// once, and a list is not taken for newer than the call that it was sent before.
//
// A wall clock that was wrong when the term began is followed slowly, by at most a
// tenth of the time that passes. All times that are compared within a term are to
// come from its Clock, and none of them has a monotonic reading. Its methods are
// safe for concurrent use.
type Clock struct {
	wall func() time.Time

	mu   sync.Mutex
	read time.Time // when now was read last, with its monotonic reading
	now  time.Time
}

// NewClock begins at the time of wall; nil is time.Now.
func NewClock(wall func() time.Time) *Clock {
	if wall == nil {
		wall = time.Now
	}
	return &Clock{wall: wall, read: time.Now(), now: plain(wall())}
}

// plain is a time as it reads back from a record.
func plain(t time.Time) time.Time { return t.Round(0).UTC() }

// Now never goes back, and never jumps.
func (c *Clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	read := time.Now()
	passed := read.Sub(c.read)
	c.read, c.now = read, c.now.Add(passed)
	most := passed / follow
	c.now = c.now.Add(min(max(plain(c.wall()).Sub(c.now), -most), most))
	return c.now
}

// Wall is the time of the wall clock, for people.
func (c *Clock) Wall() time.Time { return plain(c.wall()) }

// Ahead is how far the wall clock is ahead of this one; negative is behind.
func (c *Clock) Ahead() time.Duration { return c.Wall().Sub(c.Now()) }

// At returns the time of this clock at a moment that is known by the clock of
// time.Now.
func (c *Clock) At(t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	return c.Now().Add(time.Until(t))
}

const (
	// farOff is a difference from the wall clock that would take days to make up.
	farOff = 12 * time.Hour
	// offsetInterval is how often that is checked. It must be found offsetChecks times in a row, so that NTP can undo a wrong jump first.
	offsetInterval = 10 * time.Minute
	offsetChecks   = 3
)

// errClockSet ends a term, so that the next one begins with the wall clock's time.
var errClockSet = errors.New("the wall clock has been far from the term's clock for 20 minutes")

// awaitFarOff waits until the wall clock has stayed far from this one. It is false if ctx ends before.
func (c *Clock) awaitFarOff(ctx context.Context) bool {
	for found := 0; timing.Sleep(ctx, offsetInterval) == nil; {
		if c.Ahead().Abs() < farOff {
			found = 0
		} else if found++; found == offsetChecks {
			return true
		}
	}
	return false
}
