package driver

import (
	"context"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/runtime"
)

// WebSockets and event streams never finish, so a drain would wait for them until its deadline. Their clients connect again when they
// are closed. That is spread over the backend's StreamDrain, so that the other servers do not get all of them together.

// streamInterval is how often some streams of a draining server are closed.
const streamInterval = time.Second

// isStream matches the details of an upgraded session, and of one that the template has marked as an event stream.
var isStream = regexp.MustCompile(fmt.Sprintf(`(?m)^\s*(txn=.* status=101 |task=.* nice=%d )`, config.EventStreamNice))

// streamDrains tracks the draining servers whose streams are closed.
type streamDrains struct {
	deadlines map[string]time.Time // by backend/server
	next      time.Time
}

// streamShares has, by backend/server, the share of the remaining streams that one round closes.
type streamShares map[string]float64

// dueStreams returns what a round that begins now has to close.
func (w *reconciler) dueStreams(now time.Time) streamShares {
	d := &w.streams
	if now.Before(d.next) {
		return nil
	}
	d.next = now.Add(streamInterval)

	known, shares := d.deadlines, streamShares{}
	d.deadlines = map[string]time.Time{}
	sample := w.sync.Sample()
	for _, key := range w.servers.moving {
		within := w.streamDrainOf(key)
		if within == 0 {
			continue
		}
		deadline, isKnown := known[key]
		if !isKnown {
			deadline = now.Add(within)
		}
		d.deadlines[key] = deadline

		backend, name, _ := strings.Cut(key, "/")
		// A draining server has weight while its backend has no other, and then its clients have nowhere else to connect.
		if h, _ := sample.Server(backend, name); h.Sessions > 0 && h.Weight == 0 {
			shares[key] = streamInterval.Seconds() / max(deadline.Sub(now)-streamInterval, streamInterval).Seconds()
		}
	}
	return shares
}

// streamDrainOf returns the time within which a server's streams are closed. It is zero unless the server drains.
func (w *reconciler) streamDrainOf(key string) time.Duration {
	backend, name, _ := strings.Cut(key, "/")
	b := config.FindBackend(w.desired, backend)
	if b == nil {
		return 0
	}
	if i, isDesired := config.FindServer(b, name); !isDesired || !b.Servers[i].IsDraining {
		return 0
	}
	return b.StreamDrain
}

// closeStreams closes the round's share of the streams in every worker. A later round makes up for errors.
func (q *round) closeStreams(ctx context.Context) {
	if len(q.streams) == 0 {
		return
	}
	for _, pid := range append([]int{q.worker}, slices.Collect(maps.Keys(q.sessionCleanup.ages))...) {
		ask := func(line string) (string, error) { return q.process.AskWorker(ctx, pid, line) }
		list, err := ask(runtime.ShowSessions)
		if err != nil {
			continue
		}
		byServer := map[string][]runtime.Session{}
		for _, s := range runtime.ParseSessions(list) {
			byServer[s.Server] = append(byServer[s.Server], s)
		}
		for key, share := range q.streams {
			closeSome(ask, byServer[key], int(math.Ceil(share*float64(len(byServer[key])))))
		}
	}
}

// closeSome closes up to n of a server's sessions, and only those that are streams.
func closeSome(ask func(line string) (string, error), sessions []runtime.Session, n int) {
	for _, s := range sessions[:min(len(sessions), n+maxInspected)] {
		details, err := ask(runtime.ShowSessions + " " + s.ID)
		if err != nil {
			return
		}
		_, name, _ := strings.Cut(s.Server, "/")
		isSameSession := strings.Contains(details, " server="+name+" ") // another session may have its ID by now
		if !isSameSession || !isStream.MatchString(details) {
			continue
		}
		_, _ = ask(runtime.ShutdownSession(s.ID))
		if n--; n == 0 {
			return
		}
	}
}
