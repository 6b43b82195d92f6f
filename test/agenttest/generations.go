package agenttest

import (
	"errors"
	"net/http"
	"syscall"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/inventory"
)

// countAnswer counts what came of a request that the server got. HAProxy.mu is held.
func (s *server) countAnswer(after time.Duration, err error) {
	status := new(statusError)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		s.counts.ConnectErrors++
		return
	case err != nil && !errors.As(err, &status):
		s.counts.ResponseErrors++
		return
	case err != nil && status.code >= http.StatusInternalServerError:
		s.counts.ServerErrors++
		s.counts.Unanswered--
		return
	case err != nil:
		s.counts.ClientErrors++
	}
	s.counts.Unanswered--
	if s.times == nil {
		s.times = inventory.ResponseTimes{}
	}
	s.times.Add(after)
}

// workerCounts returns what HAProxy has counted since it began, and the response times of each server since the last call, by pool.
func (h *HAProxy) workerCounts() (counts *haproxy.WorkerCounts, times map[string]map[string]inventory.ResponseTimes) {
	h.mu.Lock()
	defer h.mu.Unlock()
	counts = &haproxy.WorkerCounts{Pools: h.poolCounts(), Servers: map[string]runtime.Totals{}, HasAllServers: true}
	times = map[string]map[string]inventory.ResponseTimes{}
	for key, s := range h.servers {
		counts.Servers[key] = s.counts
		if times[s.pool] == nil {
			times[s.pool] = map[string]inventory.ResponseTimes{}
		}
		times[s.pool][key[len(s.pool)+1:]], s.times = s.times, nil
	}
	return counts, times
}
