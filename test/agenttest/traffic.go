package agenttest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/haproxy/runtime"
)

// logLines is the size of the log buffer.
const logLines = 500

// statusOf returns the status that a client gets for the outcome of a request, and whether it came from the application.
func statusOf(err error) (status int, isFromApp bool) {
	if response, ok := errors.AsType[*statusError](err); ok {
		return response.code, true
	}
	if err != nil {
		return http.StatusServiceUnavailable, false
	}
	return http.StatusOK, true
}

// logRequest adds a line in HAProxy's HTTP log format to the buffer.
func (h *HAProxy) logRequest(pool, server, path string, took time.Duration, err error) {
	status, isFromApp := statusOf(err)
	latency, termination := took.Milliseconds(), "--"
	if !isFromApp {
		latency, termination = -1, "SC"
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.log = append(h.log[max(0, len(h.log)-logLines):], fmt.Sprintf(
		`<134>1 %s - haproxy 1 - - 198.51.100.7:%d [-] doproxy %s/%s 0/0/0/%d/%d %d 100 - - %s-- 1/1/0/0/0 0/0 "GET %s HTTP/1.1"`,
		time.Now().Format(time.RFC3339Nano), uint16(h.turn), pool, server, latency, took.Milliseconds(), status, termination, path))
}

// countTraffic updates the traffic counters of a sample while HAProxy runs. d.mu is held.
func (d *driver) countTraffic(sample *haproxy.Sample) {
	h := d.haproxy
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.stopped || sample.Traffic != nil && sample.At.Sub(sample.Traffic.At) < 2*sampleInterval {
		return
	}
	counts := &haproxy.WorkerCounts{Pools: h.poolCounts(), Servers: map[string]runtime.Totals{}, HasAllServers: true}
	for key, s := range h.servers {
		if s.counts.Requests > 0 {
			counts.Servers[key] = s.counts
		}
	}
	d.traffic.Update(map[int]*haproxy.WorkerCounts{1: counts})
	sample.Traffic = d.traffic.Traffic(sample.At)
}

// ReadLogs returns the last requests that were sent. Those of SetLoad are not logged.
func (d *driver) ReadLogs(context.Context) (map[int]string, error) {
	h := d.haproxy
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.stopped {
		return nil, errors.New("HAProxy is not running")
	}
	return map[int]string{1: strings.Join(h.log, "\n")}, nil
}

// SampleLog accepts any sampling, and still logs every request.
func (d *driver) SampleLog(context.Context, map[string]int) ([]string, error) { return nil, nil }
