package agenttest

import (
	"errors"
	"fmt"
	"sync"
	"time"
)

// Clients are users of a pool: they send requests all the time.
type Clients struct {
	cluster *Cluster
	stop    chan struct{}
	done    sync.WaitGroup
	traffic Traffic // read it after done
}

// Traffic is what became of the requests of Clients.
type Traffic struct {
	Answered, Failed int
	// Outage is the longest time in which no request was answered.
	Outage time.Duration
	// Err is the first failure, with its time.
	Err error
}

// requestInterval is the time between two requests of Clients.
const requestInterval = 100 * time.Millisecond

// StartClients has requests sent to a pool, ten in a second, until Stop: to the reserved IP
// if the cluster has one, and otherwise to each HAProxy in turn.
func (c *Cluster) StartClients(pool string) *Clients {
	s := &Clients{cluster: c, stop: make(chan struct{})}
	s.done.Go(func() {
		answered := time.Now()
		for tick, i := time.Tick(requestInterval), 0; ; i++ {
			select {
			case <-s.stop:
				return
			case <-c.ctx.Done():
				return
			case <-tick:
			}
			err := c.Request(c.Entry(i), pool)
			if err == nil {
				s.traffic.Answered++
				answered = time.Now()
				continue
			}
			s.traffic.Failed++
			s.traffic.Outage = max(s.traffic.Outage, time.Since(answered))
			if s.traffic.Err == nil {
				s.traffic.Err = fmt.Errorf("%s after the cluster began: %w", c.Elapsed(), err)
			}
		}
	})
	return s
}

// Entry returns the node that gets the clients' nth request: the holder of the reserved IP, nil if there is none now, or without such
// an address each node in turn.
func (c *Cluster) Entry(n int) *Node {
	if c.ReservedIP.IsValid() {
		return c.Holder()
	}
	if nodes := c.CurrentNodes(); len(nodes) > 0 {
		return nodes[n%len(nodes)]
	}
	return nil
}

var (
	errNoEntry = errors.New("the reserved IP leads to no node")
	errStopped = errors.New("HAProxy does not run")
)

// ReachedPool reports whether a request that ended with err got as far as its pool's backend.
func ReachedPool(err error) bool {
	return !errors.Is(err, errNoEntry) && !errors.Is(err, errStopped) && !errors.Is(err, errCutOff)
}

// Request sends one request to a pool, through the HAProxy of entry.
func (c *Cluster) Request(entry *Node, pool string) error {
	if entry == nil {
		return errNoEntry
	}
	if entry.public.isCut.Load() {
		return fmt.Errorf("%s: %w", entry.Name, errCutOff)
	}
	if _, err := entry.HAProxy.get(c.ctx, pool, "/", false); err != nil {
		return fmt.Errorf("%s: %w", entry.Name, err)
	}
	return nil
}

// Stop ends the clients, and returns what became of their requests.
func (s *Clients) Stop() Traffic {
	close(s.stop)
	s.done.Wait()
	return s.traffic
}
