package driver

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/process"
	"github.com/doproxy/doproxy/haproxy/runtime"
)

// A connection to a server that has vanished says nothing: its client waits until the kernel gives up, after many minutes.
// Such sessions are ended, in replaced workers too, which make no checks.
//
// A worker that a reload has replaced lives for as long as it has clients, such as WebSockets, and takes memory. When there
// are more of them than their cap, those with the fewest clients end: that frees the same memory and cuts the fewest. They first get some
// time to finish ordinary requests; see Options.FinishTime.

// isUnresponsive reports whether a server is down and its sessions will not finish. An application that fails its check with a response, or
// has closed its port, may be shutting down gracefully and keeps its sessions. So does one that hangs while its backend has no healthy
// server: the pool may only be overloaded, and clients have nowhere to retry.
func isUnresponsive(row *runtime.Row, slow slowServers, hasHealthy bool) bool {
	if !strings.HasPrefix(row.Status, "DOWN") || slow.mayBeWorking(row.Key) {
		return false
	}
	isUnreachable := row.Check == "L4TOUT" || row.Check == "L4CON" && !row.IsRefused
	return isUnreachable || (slow[row.Key].isHung && hasHealthy)
}

// cutScope says which sessions of a server end.
type cutScope int

const (
	cutAll cutScope = iota + 1
	// cutUnanswered spares HTTP responses that have begun: an application with few workers cannot answer checks during long downloads.
	cutUnanswered
)

// Limits for one server in one worker, because each session costs a command in every round.
const (
	maxInspected = 1000
	maxSpared    = 64
)

// finalStatus matches the details of a session that has an HTTP response, other than an upgrade.
var finalStatus = regexp.MustCompile(`(?m)^\s*txn=.* status=[2-5]\d\d `)

// cutSessions ends the sessions of these servers in one worker, and returns all sessions that the worker had.
func cutSessions(ask func(line string) (string, error), servers map[string]cutScope) ([]runtime.Session, error) {
	answer, err := ask(runtime.ShowSessions)
	if err != nil {
		return nil, err
	}
	sessions, spared := runtime.ParseSessions(answer), map[string]int{}
	for _, s := range sessions {
		scope, isCut := servers[s.Server]
		if scope == cutUnanswered && spared[s.Server] < maxSpared {
			details, err := ask(runtime.ShowSessions + " " + s.ID)
			if _, name, _ := strings.Cut(s.Server, "/"); err != nil || !strings.Contains(details, " server="+name+" ") {
				continue // it has ended, and another session may have its ID
			}
			if finalStatus.MatchString(details) {
				spared[s.Server]++
				continue
			}
		}
		if isCut {
			_, _ = ask(runtime.ShutdownSession(s.ID))
		}
	}
	return sessions, nil
}

// healthyBackends returns the backends in which a server has passed its check and takes traffic.
func healthyBackends(servers []runtime.Row) map[string]bool {
	healthy := map[string]bool{}
	for i := range servers {
		if s := &servers[i]; s.IsUp() && s.Weight > 0 {
			healthy[s.Proxy] = true
		}
	}
	return healthy
}

const (
	// cutBatch is how many sessions one line of commands ends.
	cutBatch = 50
	// endWorkersTimeout replaces the round's deadline, within which a busy machine cannot list and end thousands of sessions.
	endWorkersTimeout = 5 * time.Second
)

// sessionCleanup is what one round is to do for the clients of workers.
type sessionCleanup struct {
	process process.Process
	// ages are the times since the workers were replaced, by pid. Below grace, they may be finishing ordinary requests.
	ages        map[int]time.Duration
	grace       time.Duration
	maxReplaced int
	cut         int // the connections that the round closed to end workers
	// closed are the IDs of the sessions that rounds have closed, by pid. A busy worker may list one again before it is gone.
	closed map[int]map[string]bool
	// removed are the servers, by backend/server, whose sessions in replaced workers are past their deadline.
	removed []string
	// The round updates slow, and sets nextSlow to when another round has to.
	slow     slowServers
	nextSlow time.Time
	timeouts map[string]time.Duration // see ownTimeouts
}

func (w *reconciler) sessionCleanup() sessionCleanup {
	t := sessionCleanup{process: w.o.Process, maxReplaced: w.oldWorkerLimit(), slow: w.sampling.slow, timeouts: ownTimeouts(w.desired)}
	t.ages, t.closed, t.grace = map[int]time.Duration{}, map[int]map[string]bool{}, w.o.FinishTime
	if len(w.replaced.byPID) > t.maxReplaced+1 {
		t.grace = w.o.coalesceTime()
	}
	for pid, worker := range w.replaced.byPID {
		t.ages[pid], t.closed[pid] = w.o.Now().Sub(worker.since), worker.closed
	}
	for key := range w.servers.removed {
		if w.servers.removed.isDue(key, w.o.Now()) {
			t.removed = append(t.removed, key)
		}
	}
	return t
}

// run ends the sessions of unresponsive and removed servers, and workers of which there are too many. left are the replaced ones.
func (t *sessionCleanup) run(ctx context.Context, client *runtime.Client, servers []runtime.Row, left []int) {
	unreachable, hung, healthy := map[string]cutScope{}, map[string]cutScope{}, healthyBackends(servers)
	for _, key := range t.removed {
		unreachable[key] = cutAll
	}
	var commands []runtime.Command
	for i := range servers {
		s := &servers[i]
		if !isUnresponsive(s, t.slow, healthy[s.Proxy]) {
			continue
		}
		scope := cutAll
		if isCheckUnanswered(s) && unreachable[s.Key] != cutAll {
			scope = cutUnanswered
		}
		unreachable[s.Key] = scope
		switch {
		case s.Sessions == 0:
		case scope == cutAll || s.Sessions > maxInspected:
			commands = append(commands, runtime.ShutdownSessions(s.Proxy, s.Name))
		default:
			hung[s.Key] = scope
		}
	}
	if len(commands) > 0 {
		_, _ = client.Run(ctx, commands...) // the next round tries again
	}
	if len(hung) > 0 {
		_, _ = cutSessions(func(line string) (string, error) {
			answers, err := client.Ask(ctx, line)
			return strings.Join(answers, ""), err
		}, hung)
	}
	if excess := len(left) - t.maxReplaced; len(left) > 0 && (len(unreachable) > 0 || excess > 0) {
		t.endSessions(ctx, left, unreachable, excess)
	}
}

// endSessions ends the sessions of unreachable servers in replaced workers, and all of those with the fewest, as many workers
// as are too many.
func (t *sessionCleanup) endSessions(ctx context.Context, workers []int, unreachable map[string]cutScope, excess int) {
	type worker struct {
		pid      int
		sessions []runtime.Session
	}
	if excess > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), endWorkersTimeout)
		defer cancel()
	}
	var old []worker
	for _, pid := range workers {
		sessions, err := cutSessions(func(line string) (string, error) { return t.process.AskWorker(ctx, pid, line) }, unreachable)
		if err != nil {
			continue
		}
		old = append(old, worker{pid, sessions})
	}
	slices.SortFunc(old, func(a, b worker) int {
		return cmp.Or(len(a.sessions)-len(b.sessions), cmp.Compare(t.ages[b.pid], t.ages[a.pid]))
	})
	for _, worker := range old[:max(0, min(excess, len(old)))] {
		closed := t.closed[worker.pid]
		if closed == nil || t.ages[worker.pid] < t.grace {
			continue // a worker with more clients must not end in its place
		}
		for batch := range slices.Chunk(worker.sessions, cutBatch) {
			commands := make([]string, len(batch))
			for i, s := range batch {
				commands[i] = runtime.ShutdownSession(s.ID)
			}
			// The master needs the worker's pid before each command. Only a command that fails has a response.
			answer, err := t.process.AskWorker(ctx, worker.pid, strings.Join(commands, fmt.Sprintf("; @!%d ", worker.pid)))
			if err == nil {
				before := len(closed)
				for _, s := range batch {
					closed[s.ID] = true
				}
				t.cut += max(0, len(closed)-before-len(strings.FieldsFunc(answer, func(r rune) bool { return r == '\n' })))
			}
		}
	}
}
