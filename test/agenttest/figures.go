package agenttest

import (
	"time"

	"github.com/doproxy/doproxy/haproxy"
)

// The requests that SetErrorShare has counted for each droplet.
const (
	figuresInterval = 5 * time.Second
	figuresRequests = 600
)

// SetErrorShare has HAProxy say from now on that this share of a droplet's requests fails, and none of those of the
// others. Like those of SetLoad they are counted and not sent, to all droplets that get requests.
func (h *HAProxy) SetErrorShare(hostname string, share float64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.errorShares == nil {
		h.errorShares = map[string]float64{}
	}
	h.errorShares[hostname] = share
}

// addFigures gives a sample the figures of servers when they are due.
func (h *HAProxy) addFigures(sample *haproxy.Sample) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.errorShares == nil || sample.At.Sub(sample.Figured) < figuresInterval {
		return
	}
	sample.Figured, sample.Figures = sample.At, map[string]haproxy.ServerFigures{}
	for key, s := range h.servers {
		if s.health.Weight > 0 {
			sample.Figures[key] = haproxy.ServerFigures{
				Requests: figuresRequests, Errors: int64(figuresRequests * h.errorShares[s.hostname]),
			}
		}
	}
}
