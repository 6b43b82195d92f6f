package machinetest

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/machine"
)

// Cloud is a simulated DigitalOcean, whose droplets of Debian's images are machines of the hub.
type Cloud struct {
	*machine.Cloud
	// API calls it from the test. Programs in the hub and in machines find it at machine.CloudURL; the token is
	// dosim.DefaultToken.
	API *godo.Client
	// Admin makes it misbehave.
	Admin dosim.Admin
	// HTTP sends requests from the hub, also to droplets.
	HTTP *http.Client

	t   *testing.T
	hub *Hub
}

// StartCloud starts a simulated DigitalOcean in the hub.
func (h *Hub) StartCloud(o dosim.Options) *Cloud {
	h.t.Helper()
	c, err := h.Hub.StartCloud(h.t.Context(), o)
	if err != nil {
		h.t.Fatal(err)
	}
	h.watchBoots(c)

	transport := &http.Transport{DialContext: h.Dial, DisableKeepAlives: true} // a firewall lets open connections be
	h.t.Cleanup(func() {
		transport.CloseIdleConnections()
		if err := c.Close(); err != nil {
			h.t.Error(err)
		}
	})
	client := &http.Client{Transport: transport, Timeout: 10 * time.Second}
	api, err := godo.New(&http.Client{Transport: bearer{transport}, Timeout: time.Minute}, godo.SetBaseURL(machine.CloudURL+"/"))
	if err != nil {
		h.t.Fatal(err)
	}
	return &Cloud{Cloud: c, API: api, Admin: dosim.Admin{URL: machine.CloudURL, Client: client}, HTTP: client, t: h.t, hub: h}
}

// watchBoots fails the test with the error of the first droplet that cannot boot, and ends what waits for droplets.
func (h *Hub) watchBoots(c *machine.Cloud) {
	var watching sync.WaitGroup
	h.t.Cleanup(watching.Wait)
	watching.Go(func() {
		select {
		case err := <-c.BootErrors():
			h.t.Error(err)
			h.usable.end()
		case <-h.t.Context().Done():
		}
	})
}

// bearer sends requests with the simulator's token.
type bearer struct{ next http.RoundTripper }

// RoundTrip sends a request.
func (b bearer) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+dosim.DefaultToken)
	for { // the programs under test share the rate limit, and may have used it up
		response, err := b.next.RoundTrip(r)
		if err != nil || response.StatusCode != http.StatusTooManyRequests {
			return response, err
		}
		response.Body.Close()
		time.Sleep(time.Second)
		if r.GetBody != nil {
			if r.Body, err = r.GetBody(); err != nil {
				return nil, err
			}
		}
	}
}

// Create creates a droplet and waits until its machine has booted and its user data is carried out. If the test fails,
// its log is printed.
func (c *Cloud) Create(r *godo.DropletCreateRequest) (*godo.Droplet, *Machine) {
	c.t.Helper()
	d, _, err := c.API.Droplets.Create(c.t.Context(), r)
	if err != nil {
		c.t.Fatal(err)
	}
	return c.Await(d.ID)
}

// Await is Create for a droplet that exists.
func (c *Cloud) Await(droplet int) (*godo.Droplet, *Machine) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.hub.usable.ctx, bootTimeout)
	defer cancel()

	isNew := func(d dosim.DropletView) bool { return d.ID == droplet && d.Status == "new" }
	for slices.ContainsFunc(c.Droplets(), isNew) { // not through the API, whose rate limit the programs under test share
		if ctx.Err() != nil {
			c.t.Fatalf("droplet %d has not booted: %v", droplet, ctx.Err())
		}
		time.Sleep(50 * time.Millisecond)
	}
	d, _, err := c.API.Droplets.Get(c.t.Context(), droplet)
	if err != nil {
		c.t.Fatal(err)
	}
	m := &Machine{c.Machine(d.ID), c.t}
	if m.Machine == nil {
		c.t.Fatalf("droplet %s is no machine: its image is %s", d.Name, d.Image.Slug)
	}
	c.t.Cleanup(m.logFailure)
	if err := m.WaitReady(ctx); err != nil {
		c.t.Fatal(err)
	}
	return d, m
}
