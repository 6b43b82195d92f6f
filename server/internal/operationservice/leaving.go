package operationservice

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// usualDrain is how long a drain takes without long requests. It needs no explanation until then.
const usualDrain = 5 * time.Second

// explainDrain adds to an operation's message what its pool's last drain waits for, and until when. It returns the operation's next
// check, which it may bring forward.
func explainDrain(op *pb.Operation, st *inventory.State, p *inventory.Pool, now, next time.Time) time.Time {
	var last *inventory.Droplet
	for _, d := range st.PoolDroplets(p.Name) {
		if d.Phase == inventory.Draining && (last == nil || d.Since.After(last.Since)) {
			last = d
		}
	}
	if last == nil || op.GetState() != pb.Operation_STATE_RUNNING {
		return next
	}
	if due := last.Since.Add(usualDrain); now.Before(due) {
		return timing.Sooner(next, due)
	}

	reason, changes := drainReason(st, p, last, now)
	if reason != "" {
		op.Message += "; " + last.Name + " " + reason
	}
	if changes.IsZero() {
		return next
	}
	return timing.Sooner(next, changes)
}

// drainReason says what a droplet's drain waits for, and when that changes. It is empty if a condition explains the wait.
func drainReason(st *inventory.State, p *inventory.Pool, d *inventory.Droplet, now time.Time) (reason string, next time.Time) {
	until := func(within inventory.Duration, key string) string {
		return fmt.Sprintf("until %s at the latest (%s)", d.Since.Add(time.Duration(within)).UTC().Format("15:04:05Z"), key)
	}
	untilDeadline := until(p.Policy.WithDefaults().DrainDeadline, "policy.drain_deadline")
	streamsEnd := d.Since.Add(time.Duration(p.StreamDrainTime()))

	switch {
	case p.Worker:
		return "finishes its jobs, " + untilDeadline, time.Time{}
	case p.Backend.StickyCookie != "" && !st.IsFaulty(d):
		return "keeps its sticky sessions " + untilDeadline, time.Time{}
	case !hasSessions(st, d):
		return "", time.Time{}
	case now.Before(streamsEnd):
		streams := until(p.StreamDrainTime(), "policy.stream_drain_deadline")
		return "finishes its requests, and closes WebSockets and event streams " + streams, streamsEnd
	case p.StreamDrainTime() > 0:
		return "finishes its long requests, " + untilDeadline, time.Time{}
	}
	return "waits for open connections, such as WebSockets, " + untilDeadline, time.Time{}
}

func hasSessions(st *inventory.State, d *inventory.Droplet) bool {
	for n := range st.Nodes.Values() {
		if n.Health(d).Sessions > 0 {
			return true
		}
	}
	return false
}
