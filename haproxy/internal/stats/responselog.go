package stats

import (
	"net/http"
	"strings"

	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/internal/model/accesslog"
	"github.com/doproxy/doproxy/inventory"
)

// ServerTimes are response times by backend and server. Server errors are left out, because failing is often faster than working.
type ServerTimes map[string]map[string]inventory.ResponseTimes

func (t ServerTimes) add(r runtime.Response) {
	servers := t[r.Backend]
	if servers == nil {
		servers = map[string]inventory.ResponseTimes{}
		t[strings.Clone(r.Backend)] = servers // r is a part of the whole log
	}
	times := servers[r.Server]
	if times == nil {
		times = inventory.ResponseTimes{}
		servers[strings.Clone(r.Server)] = times
	}
	times.Add(r.Time)
}

// ResponseLogs collects what is new in the response logs of HAProxy's workers. Such a log holds the last lines only: if
// more have come since it was read, the others are left out. Its zero value is ready.
type ResponseLogs struct {
	// Config has the health paths. It may be nil.
	Config *config.Config

	last   map[int]string // the last line that each worker's log had, by pid; it begins with a time in microseconds
	times  ServerTimes    // not collected yet
	paths  serverPaths    // likewise
	splits map[splitSide]inventory.GenerationSample
	denied map[string]int64 // see inventory.PoolSample.Denied

	monitored map[string]int64 // see TakeMonitored
}

// Read takes in the lines of a worker's log that it did not have before.
func (l *ResponseLogs) Read(pid int, log string) {
	log = strings.Trim(log, "\n")
	if log == "" {
		return
	}
	if l.last == nil {
		l.last, l.times, l.splits = map[int]string{}, ServerTimes{}, map[splitSide]inventory.GenerationSample{}
		l.denied = map[string]int64{}
	}
	before, isKnown := l.last[pid]
	l.last[pid] = strings.Clone(log[strings.LastIndexByte(log, '\n')+1:])
	if isKnown {
		if i := strings.LastIndex(log, before); i >= 0 {
			log = log[i+len(before):]
		}
	}
	for line := range strings.SplitSeq(log, "\n") {
		if r, isAnswer := runtime.ParseResponse(line); isAnswer && r.Status < http.StatusInternalServerError {
			l.times.add(r)
		}
		e, _ := accesslog.Parse(line)
		l.countFailure(&e)
		l.countMonitored(&e)
		l.countSplit(line)
	}
}

// Take returns what was collected since the last call, and forgets workers that have ended.
func (l *ResponseLogs) Take(isLeft func(pid int) bool) ServerTimes {
	for pid := range l.last {
		if !isLeft(pid) {
			delete(l.last, pid)
		}
	}
	times := l.times
	l.times = ServerTimes{}
	return times
}
