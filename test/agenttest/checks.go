package agenttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

// checkRise is how many checks in a row must pass before a server that is down is up again.
const checkRise = 2

// checkState is where a server is between up and down. It is guarded by HAProxy.mu.
type checkState struct {
	isRunning bool
	isUp      bool // it stays true until enough checks have failed
	streak    int  // consecutive checks that contradict isUp
}

// checkRules are a backend's settings for health checks.
type checkRules struct {
	target     checkTarget
	interval   time.Duration
	timeout    time.Duration
	rise, fall int
}

// checkUntilRemoved checks one server as the real HAProxy does: the interval begins when the previous check has ended.
func (h *HAProxy) checkUntilRemoved(ctx context.Context, key string, s *server) {
	for {
		rules, isPresent := h.nextCheck(key, s)
		if !isPresent {
			return
		}

		waiting, cancel := context.WithTimeout(ctx, rules.timeout)
		_, err := h.call(waiting, s, rules.target.url, rules.target.host)
		cancel()
		h.mu.Lock()
		s.recordRealisticCheck(err, rules)
		h.mu.Unlock()

		select {
		case <-ctx.Done():
			return
		case <-time.After(rules.interval):
		}
	}
}

// nextCheck returns the rules of a server's next check, or ends its checks if it was removed.
func (h *HAProxy) nextCheck(key string, s *server) (rules checkRules, isPresent bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.servers[key] != s {
		s.checks.isRunning = false
		return checkRules{}, false
	}

	backend := h.findBackend(s.pool)
	return checkRules{
		target: s.target, interval: s.interval, timeout: h.config.Timeouts.WithDefaults().Check,
		rise: cmp.Or(backend.CheckRise, checkRise), fall: cmp.Or(backend.CheckFall, checkFall),
	}, true
}

// recordRealisticCheck records the outcome of a check. A server's first check decides alone. HAProxy.mu is held.
func (s *server) recordRealisticCheck(err error, rules checkRules) {
	s.health.IsRateLimited = rules.target.isRateLimited(err)
	if s.health.IsRateLimited {
		err = nil
	}
	hasPassed := err == nil
	needed := rules.rise
	if s.checks.isUp {
		needed = rules.fall
	}

	s.checks.streak++
	agrees := hasPassed == s.checks.isUp
	if agrees || !s.health.Checked || s.checks.streak >= needed {
		s.checks.isUp = hasPassed
		s.checks.streak = 0
	}

	s.health.Checked = true
	s.health.Up = s.checks.isUp && hasPassed
	s.health.Check = checkStatusOf(err)
	s.health.Status = "DOWN"
	if s.checks.isUp {
		s.health.Status = "UP"
	}
}

// checkStatusOf returns HAProxy's word for the outcome of a check.
func checkStatusOf(err error) string {
	if status, ok := errors.AsType[*statusError](err); ok {
		return fmt.Sprint("L7STS/", status.code)
	}
	switch {
	case err == nil:
		return "L7OK"
	case errors.Is(err, context.DeadlineExceeded):
		return "L7TOUT"
	}
	return "L4CON"
}
