package scorecard

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Host is the site's host name.
	Host = "shop.test"
	// visitorHeader stands for a client's address.
	visitorHeader = "X-Visitor"
	// usualPatience is longer than a pool's default timeout.
	usualPatience = time.Minute
)

// Request is a GET request of a client, which follows redirects. It fails if it gets no response, or a status of 400 or above.
type Request struct {
	Path string
	// Accepts is a further status that is no failure.
	Accepts int
	// Patience is how long the client waits for the response. With MayLeave, giving up is no failure.
	Patience time.Duration
	MayLeave bool
	// Holds is how long the response stays open after its headers, as a stream or a slow download does.
	Holds time.Duration
}

// Poller is a group of clients that each send the same requests in order, and repeat them after a pause.
type Poller struct {
	Clients  int
	Requests []Request
	Pause    time.Duration
}

var (
	// pages are the requests of a site's visitors, and api those of clients that never request the home page.
	pages = paths("/", "/items", "/api/orders")
	api   = paths("/api/items", "/api/orders")
	// mostlyAPI sends five requests in six to the API.
	mostlyAPI = paths("/", "/api/items", "/api/items", "/api/orders", "/api/orders", "/api/orders")
)

func paths(all ...string) (requests []Request) {
	for _, path := range all {
		requests = append(requests, Request{Path: path})
	}
	return requests
}

// Traffic counts finished requests.
type Traffic struct{ Requests, Failed int }

func (t Traffic) minus(earlier Traffic) Traffic {
	return Traffic{t.Requests - earlier.Requests, t.Failed - earlier.Failed}
}

// Clients are the visitors and pollers of one run. They work in simulated and in real time.
type Clients struct {
	run     Run
	entries []http.RoundTripper
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	sent, finished, failed atomic.Int64
}

// NewClients returns clients that use the entries in turn. They send nothing before Start.
func NewClients(ctx context.Context, run Run, entries ...http.RoundTripper) *Clients {
	ctx, cancel := context.WithCancel(ctx)
	return &Clients{run: run, entries: entries, ctx: ctx, cancel: cancel}
}

// Start starts the visitors and the pollers.
func (c *Clients) Start() {
	c.addVisitors(c.run.Rate, 0)
	c.addTabs()

	random := rand.New(rand.NewPCG(c.run.Seed, 1))
	for _, p := range c.run.Pollers {
		for range p.Clients {
			delay := time.Duration(random.Int64N(int64(5 * time.Second)))
			c.running.Go(func() { c.poll(p, delay) })
		}
	}
}

// Stop ends the clients. Requests that are still open do not count.
func (c *Clients) Stop() {
	c.cancel()
	c.running.Wait()
}

// Traffic returns the counts so far.
func (c *Clients) Traffic() Traffic { return Traffic{int(c.finished.Load()), int(c.failed.Load())} }

// addVisitors adds Poisson arrivals, which depend only on the run's seed and on stream.
func (c *Clients) addVisitors(perSecond float64, stream uint64) {
	if perSecond == 0 {
		return
	}
	mix := c.run.Mix
	if mix == nil {
		mix = pages
	}

	random := rand.New(rand.NewPCG(c.run.Seed, stream))
	c.running.Go(func() {
		for sleep(c.ctx, time.Duration(random.ExpFloat64()/perSecond*float64(time.Second))) {
			request := mix[random.IntN(len(mix))]
			c.running.Go(func() { c.send(request) })
		}
	})
}

func (c *Clients) poll(p Poller, delay time.Duration) {
	for ; sleep(c.ctx, delay); delay = max(p.Pause, usualTime) {
		for _, request := range p.Requests {
			c.send(request)
		}
	}
}

func (c *Clients) send(r Request) { c.count(c.get(r)) }

func (c *Clients) count(hasSucceeded bool) {
	if c.ctx.Err() != nil {
		return
	}
	c.finished.Add(1)
	if !hasSucceeded {
		c.failed.Add(1)
	}
}

// get reports whether a request succeeds.
func (c *Clients) get(r Request) bool {
	ctx, cancel := context.WithTimeout(c.ctx, cmp.Or(r.Patience, usualPatience))
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+Host+r.Path, http.NoBody)
	if err != nil {
		return false
	}
	number := int(c.sent.Add(1))
	request.Header.Set(visitorHeader, strconv.Itoa(number))

	client := http.Client{Transport: c.entries[number%len(c.entries)]}
	response, err := client.Do(request)
	if err != nil {
		return r.MayLeave && ctx.Err() != nil
	}
	defer response.Body.Close()
	if r.Holds > 0 {
		sleep(ctx, r.Holds)
	}
	return response.StatusCode < http.StatusBadRequest || response.StatusCode == r.Accepts
}
