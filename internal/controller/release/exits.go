package release

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// A serving droplet is polled every exitInterval, or every downInterval while it is down, so that a page has its exit code.
	exitInterval, downInterval = time.Minute, 5 * time.Second
	// loopWindow is the time within which two exits are a crash loop.
	loopWindow = 3 * time.Minute
	// quotedLines is how much of its log the warning about a worker's frequent exits has, and quotedBytes the limit for each line.
	quotedLines, quotedBytes = 3, 200
	memoryFix                = "raise template.container.memory, or choose a larger template.size"
)

// exitWatch is what the leader knows of a serving container's exits.
type exitWatch struct {
	status                       unit.Status
	lastLines                    []string // before the last of a worker's frequent exits
	polledAt, exitedAt, loopedAt time.Time
}

// watchExits polls serving droplets for OOM kills and crash loops. Health checks miss a quick restart, or the loss of a child process.
func (c *controller) watchExits(v control.View, out *control.Plan) {
	known, reports := c.exits, v.State.Reports()
	c.exits = map[string]*exitWatch{}
	for _, p := range containerPools(v.State) {
		r := release.CurrentRollout(v.State, p)
		isCompared := len(r.Crashes) > 0               // the old droplets may exit just as the new ones do
		isReported := p.Worker && release.IsRunning(r) // the deploy warns of frequent exits
		for _, d := range v.State.PoolDroplets(p.Name) {
			if d.Phase != inventory.Serving || v.State.ContainerOf(p, d) == nil {
				continue
			}
			w, interval := cmp.Or(known[d.Name], &exitWatch{}), exitInterval
			c.exits[d.Name] = w
			isFailing := reports.CountDown(d) > 0 || !d.UnhealthySince.IsZero() || v.Now.Sub(w.exitedAt) < exitInterval
			if isFailing || isCompared || isReported {
				interval = downInterval
			}
			tick := v.Began.Add(v.Now.Sub(v.Began).Truncate(interval)) // one pass polls all droplets
			if w.polledAt.Before(tick) {
				w.polledAt = v.Now
				out.Calls = append(out.Calls, c.pollExits(w, container.TargetOf(v.State, d)))
			}
			out.Next = timing.Sooner(out.Next, tick.Add(interval))
			if kills := w.status.OOMKills; kills > 0 {
				out.Report.Conditions = append(out.Report.Conditions, inventory.Condition{
					Key: "memory " + d.Name, Type: condition.DropletOutOfMemory, Pool: p.Name, Droplet: d.Name, Fix: memoryFix,
					Message: fmt.Sprintf("%s ran out of memory (OOM kills in the last hour: %d)", d.Name, kills),
				})
			}
			if w.status.CleanExits >= release.FrequentExits {
				out.Report.Conditions = append(out.Report.Conditions, frequentExits(d, w.lastLines))
			}
			if code := w.status.ExitCode; v.Now.Sub(w.loopedAt) < loopWindow {
				out.Report.Conditions = append(out.Report.Conditions, inventory.Condition{
					Key: "crash " + d.Name, Type: condition.DropletCrashLoop, Pool: p.Name, Droplet: d.Name,
					Message: d.Name + " is in a crash loop: " + release.DescribeExit(code),
					Fix:     "see `doproxy logs --app --pool " + p.Name + "`",
				})
			}
		}
	}
}

// pollExits keeps the previous status if the unit does not respond.
func (c *controller) pollExits(w *exitWatch, target container.Target) control.Call {
	return control.NewCall("count exits", func(time.Time) {},
		func(ctx context.Context) (r response, _ error) {
			r.status, r.err = c.units.Status(ctx, target)
			if r.status.CleanExits >= release.FrequentExits {
				page, _ := c.units.Tail(ctx, target, unit.ExitLog, maxLogLines) // the warning does not depend on it
				r.log = page.Texts()
			}
			return r, nil
		},
		func(a control.Answer[response]) {
			if a.Value.err != nil {
				return
			}
			if n := a.Value.status.Restarts - w.status.Restarts; n > 0 && w.status.State != "" {
				if n > 1 || a.Ended.Sub(w.exitedAt) < loopWindow {
					w.loopedAt = a.Ended
				}
				w.exitedAt = a.Ended
			}
			w.status = a.Value.status
			w.lastLines = a.Value.log
		})
}

// frequentExits returns the warning about a worker that keeps exiting with code 0. Only its log can tell whether it works.
func frequentExits(d *inventory.Droplet, log []string) inventory.Condition {
	var quoted []string
	for _, line := range log {
		if line = strings.TrimSpace(sanitize(line)); line != "" {
			quoted = append(quoted, strconv.Quote(prose.Truncate(line, quotedBytes)))
		}
	}
	message := "the worker on " + d.Name + " keeps exiting with code 0, and may be unable to work"
	if len(quoted) > 0 {
		message += "; its last lines: " + strings.Join(quoted[max(0, len(quoted)-quotedLines):], ", ")
	}
	return inventory.Condition{
		Key: "exits " + d.Name, Type: condition.DropletFrequentExits, Pool: d.Pool, Droplet: d.Name, Message: message,
		Fix: "see `doproxy logs --app --pool " + d.Pool + "`; if it exits to free its memory, let it run for longer",
	}
}

func isOOMKilled(s unit.Status) bool { return s.ExitCode == 137 && s.OOMKills > 0 }
