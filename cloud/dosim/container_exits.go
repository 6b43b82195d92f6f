package dosim

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/container/unit"
)

const (
	restartDelay = time.Second
	// untilKilled is how long an application runs after a stop signal that it ignores.
	untilKilled = 365 * 24 * time.Hour
)

// stopTime returns how long the application takes to exit after unit.StopApp.
func (c *container) stopTime(b ContainerBehaviour) time.Duration {
	if c.stopSignal(b) == signalName(b.IgnoredSignal) {
		return untilKilled
	}
	return time.Duration(b.StopTime)
}

// stopSignal returns the signal that a real unit would send.
func (c *container) stopSignal(b ContainerBehaviour) string {
	if b.FirstUnit {
		return "TERM"
	}
	if c.Config.StopSignal != "" {
		return signalName(c.Config.StopSignal)
	}

	ofImage := signalName(cmp.Or(b.StopSignal, "TERM"))
	isReplaced := c.Config.IsWorker && slices.Contains([]string{"CHLD", "CONT", "URG", "WINCH"}, ofImage)
	if isReplaced {
		return "TERM"
	}
	return ofImage
}

func signalName(signal string) string { return strings.TrimPrefix(strings.ToUpper(signal), "SIG") }

// exitsCleanly reports whether the unit takes the exits of ExitAfter for clean ones.
func (c *container) exitsCleanly(b ContainerBehaviour) bool {
	if b.FirstUnit || b.LateExitCode != 0 {
		return false
	}
	return c.Config.IsWorker && time.Duration(b.ExitAfter) >= unit.SteadyRun
}

// exitsBeforeHealthy reports whether ExitAfter is a crash loop in which the application never passes a health check.
func (c *container) exitsBeforeHealthy(b ContainerBehaviour) bool {
	return b.ExitAfter > 0 && time.Duration(b.ExitAfter) < healthyAfter && !c.exitsCleanly(b)
}

// advanceExits makes the exits of ExitAfter that are due.
func (c *container) advanceExits(b ContainerBehaviour, now time.Time) {
	runTime := time.Duration(b.ExitAfter)
	if runTime == 0 || c.Status.State != unit.Running {
		c.nextExit = time.Time{}
	} else if c.nextExit.IsZero() {
		c.nextExit = now.Add(runTime)
	}

	for !c.nextExit.IsZero() && !c.nextExit.After(now) {
		restart := c.nextExit.Add(restartDelay)
		if c.exitsCleanly(b) {
			c.cleanExits = append(c.cleanExits, c.nextExit)
		} else {
			c.Status.Restarts++
			c.Status.ExitCode = b.LateExitCode
			c.Started = restart
		}
		c.nextExit = restart.Add(runTime)
	}

	c.cleanExits = slices.DeleteFunc(c.cleanExits, func(at time.Time) bool { return now.Sub(at) >= unit.CleanExitWindow })
	c.Status.CleanExits = len(c.cleanExits)
}
