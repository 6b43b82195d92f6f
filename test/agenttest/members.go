package agenttest

import (
	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// CreateServer creates a droplet as its owner would, for a pool with members, and returns it once its application serves.
// ExistingDroplets omits it.
func (c *Cluster) CreateServer(name string, tags ...string) (server dosim.DropletView) {
	c.t.Helper()
	d, _, err := c.API.Droplets.Create(c.ctx, &godo.DropletCreateRequest{
		Name: name, Region: region, Size: "s-1vcpu-1gb", Image: godo.DropletCreateImage{Slug: "debian-12-x64"}, Tags: tags,
	})
	if err != nil {
		c.t.Fatal(err)
	}
	c.Disown(d.ID)
	c.Await(name+" has booted", func() error {
		if server, err = c.Cloud.Droplet(c.ctx, d.ID); err == nil && server.App != "serving" {
			return errBooting
		}
		return err
	})
	return server
}
