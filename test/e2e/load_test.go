package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/testutil/rerun"
)

// load sends a steady stream of requests through some nodes. They are POSTs,
// since Go's client sends a GET again by itself when a kept connection breaks:
// here every broken answer counts.
type load struct {
	t      testing.TB
	stop   context.CancelFunc
	wg     sync.WaitGroup
	sent   atomic.Int64
	failed atomic.Int64

	// Of an open load: the requests a second, and how many were refused after they had queued for
	// queueTimeout.
	rate     atomic.Int64
	timedOut atomic.Int64

	mu    sync.Mutex
	first []string // of the failures
}

// idleTimeout has a client close a connection before HAProxy does, since a request may be on its way then. One that was opened and never
// used has haproxy.timeouts.http_request, 10 s, and then gets a 408.
const idleTimeout = 5 * time.Second

// startLoad sends rate requests a second through each node until stopped.
func startLoad(t testing.TB, nodes []node, rate int) *load {
	return startLoadFor(t, 10*time.Minute, nodes, rate)
}

// startLoadFor is startLoad with another time limit.
func startLoadFor(t testing.TB, limit time.Duration, nodes []node, rate int) *load {
	ctx, stop := context.WithTimeout(context.Background(), limit)
	l := &load{t: t, stop: stop}
	const workers = 10
	for _, n := range nodes {
		transport := &http.Transport{
			MaxIdleConnsPerHost: workers, MaxConnsPerHost: workers, DialContext: n.dial, DisableKeepAlives: n.fresh,
			IdleConnTimeout: idleTimeout,
		}
		t.Cleanup(transport.CloseIdleConnections)
		client := &http.Client{Transport: cmp.Or[http.RoundTripper](n.transport, transport), Timeout: 30 * time.Second}
		for w := range workers {
			l.wg.Go(func() {
				every := time.Second * workers / time.Duration(rate)
				time.Sleep(every * time.Duration(w) / workers)
				for tick := time.Tick(every); ; {
					select {
					case <-ctx.Done():
						return
					case <-tick:
					}
					l.sent.Add(1)
					if err := post(client, n.HTTP); err != nil {
						l.fail(n, err)
					}
				}
			})
		}
	}
	return l
}

// queueTimeout is how long HAProxy has a request wait for a droplet: haproxy.timeouts.queue.
const queueTimeout = 10 * time.Second

// startOpenLoad sends requests through the nodes in turn until stopped, so many a second whether or not
// others were answered: too few droplets have them queue.
func startOpenLoad(t testing.TB, nodes []node, rate int64) *load {
	ctx, stop := context.WithTimeout(context.Background(), 10*time.Minute)
	l := &load{t: t, stop: stop}
	l.rate.Store(rate)
	transport := &http.Transport{MaxIdleConnsPerHost: 1000, IdleConnTimeout: idleTimeout}
	t.Cleanup(transport.CloseIdleConnections)
	client := &http.Client{Transport: transport, Timeout: 3 * queueTimeout}
	l.wg.Go(func() {
		next := time.Now()
		for i := 0; ctx.Err() == nil; i++ {
			l.wg.Go(func() { l.request(client, nodes[i%len(nodes)]) })
			next = next.Add(time.Second / time.Duration(l.rate.Load()))
			time.Sleep(time.Until(next))
		}
	})
	return l
}

// request sends one request and counts what becomes of it.
func (l *load) request(client *http.Client, n node) {
	l.sent.Add(1)
	begun := time.Now()
	err := post(client, n.HTTP)
	took := time.Since(begun)
	const early = time.Second // the clock by which HAProxy ends the wait may be behind
	switch {
	case errors.Is(err, refusal(http.StatusServiceUnavailable)) && took > queueTimeout-early:
		l.timedOut.Add(1)
	case err != nil:
		l.fail(n, fmt.Errorf("after %s: %w", took, err))
	}
}

// refusal is the status of an answer that is not 200.
type refusal int

func (r refusal) Error() string { return fmt.Sprint(int(r), " ", http.StatusText(int(r))) }

func post(client *http.Client, url string) error {
	response, err := client.Post(url, "text/plain", strings.NewReader("hello"))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%w: %s", refusal(response.StatusCode), body)
	}
	return nil
}

func (l *load) fail(n node, err error) {
	// A load outlives a test that ended early, and then fails because its cluster is stopped.
	if l.failed.Add(1) == 1 && l.t.Context().Err() == nil {
		rerun.Forbid(l.t, rerun.FailedRequest)
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.first) < 5 {
		l.first = append(l.first, fmt.Sprintf("%s %s: %v", time.Now().Format("15:04:05.000"), n.Name, err))
	}
}

// more waits until so many more requests were sent.
func (l *load) more(n int64) {
	l.t.Helper()
	until := l.sent.Load() + n
	eventually(l.t, "the load goes on", func() error {
		if sent := l.sent.Load(); sent < until {
			return fmt.Errorf("%d of %d requests", sent, until)
		}
		return nil
	})
}

// end stops the load and fails the test on any failed request.
func (l *load) end() {
	l.t.Helper()
	l.stop()
	l.wg.Wait()
	l.t.Logf("%d requests, %d failed, %d queued for more than %s", l.sent.Load(), l.failed.Load(), l.timedOut.Load(), queueTimeout)
	if l.failed.Load() > 0 {
		l.t.Errorf("%d of %d requests failed: %s", l.failed.Load(), l.sent.Load(), strings.Join(l.first, "\n"))
	}
}

// answers asks a node so many times and counts the droplets that answered.
func answers(n node, times int) (map[string]int, error) {
	return answersUntil(n, func(_ map[string]int, asked int) bool { return asked >= times })
}

// answersUntil is answers for as many requests as it takes.
func answersUntil(n node, isEnough func(seen map[string]int, asked int) bool) (map[string]int, error) {
	transport := &http.Transport{DisableKeepAlives: true}
	client := &http.Client{Transport: transport, Timeout: 10 * time.Second}
	seen := map[string]int{}
	for asked := 0; !isEnough(seen, asked); asked++ {
		response, err := client.Get(n.HTTP)
		if err != nil {
			return nil, err
		}
		_, err = io.Copy(io.Discard, response.Body)
		response.Body.Close()
		if err != nil || response.StatusCode != http.StatusOK {
			return nil, fmt.Errorf("%s: %s %w", n.HTTP, response.Status, err)
		}
		seen[response.Header.Get("X-Droplet-Name")]++
	}
	return seen, nil
}
