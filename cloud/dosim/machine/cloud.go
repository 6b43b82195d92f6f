package machine

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// Where the hub answers, for machines and for commands in the hub.
const (
	// CloudURL is the simulator's: the API, and the simulator's own calls.
	CloudURL = "http://198.18.0.1:8099"
	// MetadataURL is that of the metadata service, as doproxy-node-setup takes it.
	MetadataURL = "http://198.18.0.2/metadata/v1/"
)

// Cloud is a simulated DigitalOcean in a hub. Droplets of Debian's images are machines, all others are HTTP servers of the
// simulator's. The caller calls Close, before the hub's.
type Cloud struct {
	*dosim.Sim
	droplets *droplets
	servers  []*http.Server
	wg       sync.WaitGroup
}

// StartCloud starts a simulator in the hub. The options that have to do with its network are the hub's.
func (h *Hub) StartCloud(ctx context.Context, o dosim.Options) (*Cloud, error) {
	c := &Cloud{droplets: newDroplets(h)}
	o.Machines = c.droplets
	o.Listen = func(address string) (net.Listener, error) { return h.Listen(ctx, "tcp4", address) }
	var err error
	if c.Sim, err = dosim.New(o); err != nil {
		c.droplets.close()
		return nil, err
	}
	err = errors.Join(
		c.serve(ctx, HubAddress.String()+":8099", c.Handler()),
		c.serve(ctx, MetadataAddress.String()+":80", http.HandlerFunc(c.droplets.serveMetadata)))
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Cloud) serve(ctx context.Context, address string, handler http.Handler) error {
	l, err := c.droplets.hub.Listen(ctx, "tcp4", address)
	if err != nil {
		return fmt.Errorf("listen in the hub: %w", err)
	}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second}
	c.servers = append(c.servers, server)
	c.wg.Go(func() { _ = server.Serve(l) }) // until it is closed
	return nil
}

// Machine returns the machine of a droplet, or nil if it has none.
func (c *Cloud) Machine(droplet int) *Machine { return c.droplets.machine(droplet) }

// BootErrors delivers the reasons for which droplets' machines fail to boot. While one is unread, further ones are only logged.
func (c *Cloud) BootErrors() <-chan error { return c.droplets.bootErrors }

// Close ends the simulator. The machines of its droplets go on until the hub ends.
func (c *Cloud) Close() error {
	err := c.Sim.Close()
	for _, s := range c.servers {
		err = errors.Join(err, s.Close())
	}
	c.wg.Wait()
	c.droplets.close()
	return err
}
