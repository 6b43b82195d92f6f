package agenttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// logSize is how many bytes of its log HAProxy keeps at least.
const logSize = 80 << 10

// statusOf returns the status that a client gets for the outcome of a request, and whether it came from the application.
func statusOf(err error) (status int, isFromApp bool) {
	if response, ok := errors.AsType[*statusError](err); ok {
		return response.code, true
	}
	switch {
	case errors.Is(err, errAbandoned):
		return http.StatusBadRequest, false
	case errors.Is(err, errServerTimeout):
		return http.StatusGatewayTimeout, false
	case err != nil:
		return http.StatusServiceUnavailable, false
	}
	return http.StatusOK, true
}

// terminationOf returns the termination code that HAProxy logs for the outcome of a request.
func terminationOf(err error) string {
	switch _, isFromApp := statusOf(err); {
	case isFromApp:
		return "--"
	case errors.Is(err, errAbandoned):
		return "CH"
	case errors.Is(err, errServerTimeout):
		return "sH"
	}
	return "SC"
}

// SetClientAddress sets the address from which later requests come. The default is a public one.
func (h *HAProxy) SetClientAddress(address string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.clientAddress = address
}

// logRequest adds a line in HAProxy's HTTP log format to the buffer.
func (h *HAProxy) logRequest(pool, server, path string, took time.Duration, err error) {
	status, isFromApp := statusOf(err)
	latency := took.Milliseconds()
	if !isFromApp {
		latency = -1
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if status >= http.StatusInternalServerError {
		if h.failingPaths == nil {
			h.failingPaths = map[string]inventory.FailingPaths{}
		}
		h.failingPaths[pool+"/"+server] = verdict.CountPath(h.failingPaths[pool+"/"+server], path)
	}
	if b := h.findBackend(pool); err == nil && b != nil && verdict.IsMonitor(path, b.HealthCheckPath) {
		h.monitored[pool+"/"+server]++
	}
	if log := h.log.String(); len(log) > 2*logSize {
		_, kept, _ := strings.Cut(log[logSize:], "\n")
		h.log.Reset()
		h.log.Grow(2*logSize + logSize/10)
		h.log.WriteString(kept)
	}
	fmt.Fprintf(&h.log,
		`<134>1 %s - haproxy 1 - - host=%s.test %s:%d [-] doproxy %s/%s `+
			`0/0/0/%d/%d %d 100 - - %s-- 1/1/0/0/0 0/0 "GET %s HTTP/1.1"`+"\n",
		time.Now().Format(time.RFC3339Nano), pool, cmp.Or(h.clientAddress, "198.51.100.7"), uint16(h.turn),
		pool, server, latency, took.Milliseconds(), status, terminationOf(err), path)
}

func (h *HAProxy) takeMonitored() map[string]int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	defer clear(h.monitored)
	return maps.Clone(h.monitored)
}

func (h *HAProxy) takeFailingPaths() map[string]inventory.FailingPaths {
	h.mu.Lock()
	defer h.mu.Unlock()
	paths := h.failingPaths
	h.failingPaths = nil
	return paths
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
	return map[int]string{1: h.log.String()}, nil
}

// SampleLog accepts any sampling, and still logs every request.
func (d *driver) SampleLog(context.Context, map[string]int) ([]string, error) { return nil, nil }

// CountHung counts an abandoned request as a failure. Only the clients of a Frontend abandon requests.
func (d *driver) CountHung(r haproxy.HungRequest) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.counters.AddHung(r)
	d.traffic.AddHung(r)
}
