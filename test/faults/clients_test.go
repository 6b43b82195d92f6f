package faults

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	requestInterval = 200 * time.Millisecond
	// The timeouts are generous, so that a busy machine fails no request.
	connectTimeout = 6 * time.Second
	requestTimeout = 10 * time.Second
	// A slowRequest counts towards the measured outage: it may have succeeded only because TCP retried until the address had moved.
	slowRequest = time.Second
	// steadyRequests is how many requests in a row must succeed for clients to count as served. They include each DNS record.
	steadyRequests = 15
)

// get requests a pool's home page at an address, on a new connection from outside. Any status but 200 is an error.
func (c *cluster) get(ctx context.Context, address netip.Addr, pool string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return c.request(ctx, address, pool, "/")
}

func (c *cluster) request(ctx context.Context, address netip.Addr, pool, path string) error {
	connecting, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn, err := c.network.hub.Dial(connecting, "tcp4", netip.AddrPortFrom(address, 80).String())
	if err != nil {
		return err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.SetDeadline(time.Now()) })
	defer stop()

	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s.%s\r\nConnection: close\r\n\r\n", path, pool, domain)
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d", response.StatusCode)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}

// clients send requests at a fixed rate, whether or not earlier ones have finished.
type clients struct {
	mu       sync.Mutex
	requests []request // in the order of their start
}

type request struct {
	start, end time.Time // end is zero while it is in progress
	err        error
}

// startClients requests a pool at the addresses that resolve returns, in turn, until the test ends. They cache no address.
func (c *cluster) startClients(pool string, resolve func() []netip.Addr) *clients {
	all := &clients{}
	c.every(c.t.Context(), requestInterval, func() {
		i := all.begin()
		addresses := resolve()
		if len(addresses) == 0 {
			all.finish(i, fmt.Errorf("www.%s has no record", domain))
			return
		}
		c.background.Go(func() { all.finish(i, c.get(c.t.Context(), addresses[i%len(addresses)], pool)) })
	})
	return all
}

// startReservedIPClients starts clients of a pool that use the reserved IP.
func (c *cluster) startReservedIPClients(pool string) *clients {
	return c.startClients(pool, func() []netip.Addr { return []netip.Addr{c.cloud.reservedIP} })
}

func (all *clients) begin() int {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.requests = append(all.requests, request{start: time.Now()})
	return len(all.requests) - 1
}

func (all *clients) finish(i int, err error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.requests[i].end = time.Now()
	all.requests[i].err = err
}

// between returns the requests that were in progress in a period, up to the first one that has not finished yet.
func (all *clients) between(from, to time.Time) (found requests) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, r := range all.requests {
		if r.end.IsZero() || r.start.After(to) {
			break
		}
		if r.end.After(from) {
			found = append(found, r)
		}
	}
	return found
}

func (all *clients) since(from time.Time) requests { return all.between(from, time.Now()) }

type requests []request

func (all requests) failures() requests {
	return slices.DeleteFunc(slices.Clone(all), func(r request) bool { return r.err == nil })
}

// afterLastFailure returns the successful requests at the end.
func (all requests) afterLastFailure() requests {
	for i, r := range slices.Backward(all) {
		if r.err != nil {
			return all[i+1:]
		}
	}
	return all
}

// checkServed returns an error unless the latest requests have succeeded.
func (all requests) checkServed() error {
	if len(all.afterLastFailure()) >= steadyRequests {
		return nil
	}
	if err := all.checkNoFailure(); err != nil {
		return err
	}
	return fmt.Errorf("only %d requests have finished", len(all))
}

func (all requests) checkNoFailure() error {
	failed := all.failures()
	if len(failed) == 0 {
		return nil
	}
	last := failed[len(failed)-1]
	return fmt.Errorf("%d of %d requests failed, the last at %s: %w", len(failed), len(all), clock(last.start), last.err)
}

// describeOutage says how long after a fault clients were served again.
func (all requests) describeOutage(began time.Time) string {
	all = slices.Clone(all)
	for i, r := range all {
		if r.end.Sub(r.start) >= slowRequest {
			all[i].err = context.DeadlineExceeded
		}
	}

	switch {
	case len(all.failures()) == 0:
		return "no failure"
	case all.checkServed() != nil:
		return "not served"
	}
	first := slices.MinFunc(all.afterLastFailure(), func(a, b request) int { return a.end.Compare(b.end) })
	return seconds(first.end.Sub(began))
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }

// clock formats a time for comparison with the agents' logs.
func clock(t time.Time) string { return t.Format("15:04:05.000") }
