package stats

import (
	"maps"
	"math"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy/runtime"
)

// WorkerCounts is what one worker of HAProxy has counted since it began.
type WorkerCounts struct {
	Pools map[string]PoolCounts // by name
	// Servers are by pool/server; nil: it was not asked for them. Unless HasAllServers, those that are missing are as they were.
	Servers       map[string]runtime.Totals
	HasAllServers bool
	ClientErrors  int64 // the 4xx responses of all frontends
}

// PoolCounts is what one worker says of one pool.
type PoolCounts struct {
	runtime.Totals
	// InFlight, Queued and Clients are now; see inventory.PoolSample.
	InFlight, Queued, Clients int
	// OtherRequests and OtherInFlight are those of the other backends that the pool's frontends route to.
	OtherRequests int64
	OtherInFlight int
}

// Counters adds up what the workers of one HAProxy have counted. All statistics of pools, generations and servers are made from
// that. Its zero value is ready.
type Counters struct {
	updates int
	workers map[int]*WorkerCounts // what each said last, by pid; nil: nothing yet
	// pools and servers have the totals of all workers that there were, by the keys of WorkerCounts.
	pools, servers map[string]total
	apps           map[string]total // of all servers that a pool ever had
	clientErrors   int64            // see WorkerCounts

	histories   map[string]*poolHistory      // see Pools
	generations map[string]*generationTotals // see countGenerations
	paths       serverPaths                  // not in generations yet
	history     []pastTotals                 // see Servers
}

// total is what all workers have counted for a pool or server. It never goes back.
type total struct {
	runtime.Totals // ResponseTime is that of the last requests
	// waited is how long these Requests waited for their responses, together.
	waited        time.Duration
	otherRequests int64
	// failedTries are a server's tries that ended without a response, and cutOff the responses that it did not finish.
	failedTries, cutOff int64
	// abandoned is that of inventory.GenerationSample.
	abandoned int64
	// monitored are the logged successes of a server's health path.
	monitored int64

	update   int   // in which there were requests last
	requests int64 // in that update
}

// Update takes in what each worker says now, by its pid. One that does not respond is in there with nil: what it said last
// stands. One that is missing has ended: what it has counted stays. What a worker had counted before it was first listed
// counts, too, if it responded then.
func (c *Counters) Update(workers map[int]*WorkerCounts) {
	if c.workers == nil {
		c.workers, c.pools, c.servers = map[int]*WorkerCounts{}, map[string]total{}, map[string]total{}
		c.apps = map[string]total{}
	}
	c.updates++
	maps.DeleteFunc(c.workers, func(pid int, _ *WorkerCounts) bool { _, isListed := workers[pid]; return !isListed })
	for pid, now := range workers {
		last, isKnown := c.workers[pid]
		switch {
		case now == nil:
			c.workers[pid] = last
			continue
		case last == nil && !isKnown:
			last = &WorkerCounts{}
		case last == nil:
			last = now
		}
		c.clientErrors += max(0, now.ClientErrors-last.ClientErrors)
		for name, counts := range now.Pools {
			c.pools[name] = c.pools[name].add(last.Pools[name], counts, c.updates)
		}
		for key, counts := range now.Servers {
			if before := last.Servers[key]; counts != before && (last.Servers != nil || !isKnown) {
				c.servers[key] = c.servers[key].add(PoolCounts{Totals: before}, PoolCounts{Totals: counts}, c.updates)
				pool, _, _ := strings.Cut(key, "/")
				c.apps[pool] = c.apps[pool].add(PoolCounts{Totals: before}, PoolCounts{Totals: counts}, c.updates)
			}
		}
		if !now.HasAllServers && last != now && last.Servers != nil {
			maps.Copy(last.Servers, now.Servers)
			now.Servers = last.Servers
		}
		c.workers[pid] = now
	}
}

// add returns the total with what one worker has counted between two readings.
func (t total) add(last, now PoolCounts, update int) total {
	if now.Requests < last.Requests || now.ServerErrors < last.ServerErrors || now.ConnectErrors < last.ConnectErrors { // "clear counters"
		last = PoolCounts{}
	}
	requests := now.Requests - last.Requests
	t.Requests += requests
	t.ClientErrors += max(0, now.ClientErrors-last.ClientErrors)
	t.ServerErrors += now.ServerErrors - last.ServerErrors
	t.StaleErrors += max(0, now.StaleErrors-last.StaleErrors)
	t.ConnectErrors += now.ConnectErrors - last.ConnectErrors
	t.ResponseErrors += now.ResponseErrors - last.ResponseErrors
	t.addFailures(last.Totals, now.Totals)
	t.otherRequests += max(0, now.OtherRequests-last.OtherRequests)
	if requests == 0 {
		return t
	}
	t.waited += recentAverage(last.Totals, now.Totals) * time.Duration(requests)
	if t.update != update {
		t.update, t.requests, t.ResponseTime = update, 0, 0
	}
	t.requests += requests
	t.ResponseTime += (now.ResponseTime - t.ResponseTime) * time.Duration(requests) / time.Duration(t.requests)
	return t
}

// addFailures counts each failure of a server once. HAProxy's error counters alone cannot: a retry after an empty response adds two to
// "wretr", and since 3.0 each such response adds up to two to "eresp". Clients that hang up are in none of them.
func (t *total) addFailures(last, now runtime.Totals) {
	responseErrors := now.ResponseErrors - last.ResponseErrors
	cutOff := cutOffBetween(last, now)
	t.cutOff += cutOff
	t.Unanswered += now.Unanswered - last.Unanswered
	t.failedTries += max(0, min(now.ConnectErrors-last.ConnectErrors+responseErrors-cutOff, t.Unanswered-t.failedTries))
}

// cutOffBetween returns the transfers that a server ended with an error between two readings.
func cutOffBetween(last, now runtime.Totals) int64 {
	return max(0, min(now.Aborts-last.Aborts, now.ResponseErrors-last.ResponseErrors))
}

// unfinished and redundant are those of inventory.GenerationSample.
func (t total) unfinished() int64 { return t.Unanswered - t.failedTries }
func (t total) redundant() int64 {
	return t.ConnectErrors + t.ResponseErrors - t.failedTries - t.cutOff
}

// recentAverage returns the mean response time of the requests between two totals. What is left of the average before
// in the one now is known from the number of requests, and taken out of it. Of a few requests it is no more than a part of
// a sum: HAProxy's averages are whole milliseconds.
func recentAverage(before, now runtime.Totals) time.Duration {
	const samples = runtime.ResponseTimeSamples
	left := 1.0
	if before.Requests < samples { // until then the average is that of all requests
		left = float64(before.Requests) / float64(min(now.Requests, samples))
	}
	if further := now.Requests - max(before.Requests, samples); further > 0 {
		left *= math.Pow(1-1.0/samples, float64(further))
	}
	return before.ResponseTime + time.Duration(float64(now.ResponseTime-before.ResponseTime)/(1-left))
}

// forgetServers drops the totals of servers that no worker has any more. Those of all workers must be known.
func (c *Counters) forgetServers() {
	maps.DeleteFunc(c.servers, func(key string, _ total) bool {
		for _, worker := range c.workers {
			if worker == nil {
				return false
			}
			if _, isLeft := worker.Servers[key]; isLeft {
				return false
			}
		}
		return true
	})
}
