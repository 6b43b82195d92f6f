package dosim

import (
	"strconv"
	"time"

	"github.com/doproxy/doproxy/internal/container/unit"
)

// healthCheck is the progress of a worker's simulated health command.
type healthCheck struct {
	due            time.Time // when its next run ends; zero after each start
	unhealthySince time.Time
}

// advanceHealth makes the runs of the health command that have ended.
func (c *container) advanceHealth(b ContainerBehaviour, now time.Time) {
	if len(c.Config.HealthCommand) == 0 || c.Status.State != unit.Running {
		return
	}
	if c.health.due.IsZero() {
		c.Status.Health.State = unit.Starting
		c.health.due = c.nextHealthResult(b, now)
	}

	for !c.health.due.After(now) {
		c.recordHealth(b, c.health.due)
		c.health.due = c.nextHealthResult(b, c.health.due)
	}
}

func (c *container) nextHealthResult(b ContainerBehaviour, after time.Time) time.Time {
	interval := unit.HealthInterval
	if c.Status.Health.State == unit.Starting {
		interval = unit.HealthStartInterval
	}
	start := after.Truncate(interval).Add(interval)
	if b.HealthHangs {
		return start.Add(unit.HealthTimeout)
	}
	return start
}

func (c *container) recordHealth(b ContainerBehaviour, at time.Time) {
	h := &c.Status.Health
	code := b.HealthExitCode
	if code == 0 && at.Sub(c.Started) < time.Duration(b.HealthyAfter) {
		code = 1
	}
	if code == 0 && !b.HealthHangs {
		*h = unit.Health{State: unit.Healthy}
		return
	}

	var output containerLog
	output.add(at, b.HealthLog)
	h.Output = unit.LogPage{Lines: output.lines}.Texts()
	for _, line := range h.Output {
		c.log(unit.AppLog).add(at, "[health_command] "+line)
	}

	h.ExitCode = code
	h.TimedOut = b.HealthHangs
	h.Failures++
	if h.State == unit.Healthy && h.Failures >= unit.HealthRetries {
		h.State = unit.Unhealthy
		c.health.unhealthySince = at
	}
}

// restartIfUnhealthy performs unit.RestartIfUnhealthy.
func (s *Sim) restartIfUnhealthy(d *droplet, seconds string, now time.Time) {
	c := d.Container
	n, _ := strconv.Atoi(seconds)
	limit := time.Duration(n) * time.Second
	if c.Status.State != unit.Running || c.Status.Health.State != unit.Unhealthy || now.Sub(c.health.unhealthySince) < limit {
		return
	}

	c.log(unit.AppLog).add(now, "doproxy: restarting the worker, because its health command keeps failing")
	c.Restarts = true
	c.StopAt = now.Add(min(limit, c.stopTime(d.Behaviour.Container)))
	s.scheduleAdvance(c.StopAt, d.ID)
}
