package faults

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"slices"
	"sync"
	"testing"
	"time"
)

// pager receives the cluster's incidents. Like a real one, it keeps one alert open for each key.
type pager struct {
	t     *testing.T
	mu    sync.Mutex
	pages []page
}

// page is the notification that an incident has started.
type page struct {
	key, condition string
	node, pool     string
	message, fix   string
	at, resolvedAt time.Time // resolvedAt is zero while it is open
}

func (p page) String() string {
	return fmt.Sprintf("%s %s: %s (fix: %s)", clock(p.at), path.Join(p.condition, p.pool, p.node), p.message, p.fix)
}

func (p page) isOpen() bool { return p.resolvedAt.IsZero() }

func startPager(t *testing.T, n *network) *pager {
	p := &pager{t: t}
	n.serve(pagerHost, p)
	return p
}

func (p *pager) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var body struct {
		Type string
		Data struct {
			Node, Pool, Message, Fix string
			Parameters               struct{ Key, Condition string }
		}
	}
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil { // A fault can cut a request short.
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	event := body.Data

	p.mu.Lock()
	defer p.mu.Unlock()
	switch body.Type {
	case "incident.started":
		p.pages = append(p.pages, page{
			key: event.Parameters.Key, condition: event.Parameters.Condition, node: resourceID(event.Node), pool: resourceID(event.Pool),
			message: event.Message, fix: event.Fix, at: time.Now(),
		})
	case "incident.resolved":
		for i, earlier := range p.pages {
			if earlier.key == event.Parameters.Key && earlier.isOpen() {
				p.pages[i].resolvedAt = time.Now()
			}
		}
	default:
		p.t.Errorf("the pager got a %q, want only incidents", body.Type)
	}
}

// resourceID returns "lb-1" for "nodes/lb-1".
func resourceID(name string) string {
	_, id := path.Split(name)
	return id
}

func (p *pager) received() []page {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.pages)
}

func (p *pager) checkResolved() error {
	for _, received := range p.received() {
		if received.isOpen() {
			return fmt.Errorf("this page has not resolved: %s", received)
		}
	}
	return nil
}
