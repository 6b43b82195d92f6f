package agenttest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"testing/synctest"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/remote/provision"
)

// cloudAddress is where the simulated DigitalOcean is. It is a loopback address, since
// its droplets have such.
const cloudAddress = "127.0.0.1:80"

// Token is that of the agents, with just the scopes that they need.
const Token = "agent-token"

// startCloud starts the simulated DigitalOcean, which ends with the test.
func (c *Cluster) startCloud() {
	o := c.options.Cloud
	if o.BootDelay == 0 && o.AppDelay == 0 && o.DeleteDelay == 0 {
		o.BootDelay, o.AppDelay, o.DeleteDelay = 20*time.Second, 5*time.Second, 2*time.Second
	}
	o.Listen, o.Logger = c.network.Listen, c.logger.With("node", "DigitalOcean")
	if o.LimitedTokens == nil {
		o.LimitedTokens = map[string][]string{Token: digitalocean.LeastScopes()}
	}
	sim, err := dosim.New(o)
	if err != nil {
		c.t.Fatal(err)
	}
	c.sim = sim
	transport := &http.Transport{DialContext: c.network.Dial}
	c.client = &dosim.Transport{Sim: sim, Host: cloudAddress, Others: transport}
	c.Cloud = dosim.Admin{URL: "http://" + cloudAddress, Client: &http.Client{Transport: c.client}}
	c.t.Cleanup(func() {
		transport.CloseIdleConnections()
		if err := sim.Close(); err != nil {
			c.t.Error(err)
		}
	})
}

// bearer adds the API's token to each request.
type bearer struct{ next http.RoundTripper }

func (b bearer) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+dosim.DefaultToken)
	return b.next.RoundTrip(r)
}

var errBooting = errors.New("it boots")

// region is where the load balancers and the droplets of pool "web" are.
const region = "nyc3"

// NodeDroplet returns the request that creates the droplet of a load balancer.
func (c *Cluster) NodeDroplet(name string) *godo.DropletCreateRequest {
	r := &godo.DropletCreateRequest{Name: name, Region: region, Size: "s-1vcpu-1gb", Image: godo.DropletCreateImage{Slug: "debian-12-x64"}}
	if c.options.Launched {
		r.Tags = []string{provision.Tag(c.options.LaunchName)}
	}
	return r
}

// createLoadBalancers creates the droplets that the nodes run on, and a reserved IP if
// the cluster is to have one. It returns when they have booted.
func (c *Cluster) createLoadBalancers() {
	api, err := godo.New(&http.Client{Transport: bearer{c.client}}, godo.SetBaseURL("http://"+cloudAddress+"/"))
	if err != nil {
		c.t.Fatal(err)
	}
	c.API = api
	for _, n := range c.Nodes {
		d, _, err := api.Droplets.Create(c.ctx, c.NodeDroplet(n.Name))
		if err != nil {
			c.t.Fatal(err)
		}
		n.droplet = d.ID
	}
	if c.options.ReservedIP {
		ip, _, err := api.ReservedIPs.Create(c.ctx, &godo.ReservedIPCreateRequest{Region: region})
		if err != nil {
			c.t.Fatal(err)
		}
		c.ReservedIP = netip.MustParseAddr(ip.IP)
	}
	for _, n := range c.Nodes {
		c.Await(n.Name+" has booted", func() error {
			synctest.Wait() // for one that boots at this very moment
			i := slices.IndexFunc(c.sim.Droplets(), func(d dosim.DropletView) bool { return d.ID == n.droplet && d.Status == "active" })
			if i < 0 {
				return errBooting
			}
			n.address = netip.MustParseAddr(c.sim.Droplets()[i].Address)
			return nil
		})
		if err := c.Cloud.Host(c.ctx, n.droplet, n.address); err != nil {
			c.t.Fatal(err)
		}
	}
}

// PeerRegion peers the default VPC of another region with that of the load balancers.
func (c *Cluster) PeerRegion(other string) {
	c.t.Helper()
	vpcs, _, err := c.API.VPCs.List(c.ctx, &godo.ListOptions{PerPage: 200})
	if err != nil {
		c.t.Fatal(err)
	}
	defaults := map[string]string{}
	for _, v := range vpcs {
		if v.Default {
			defaults[v.RegionSlug] = v.ID
		}
	}
	request := &godo.VPCPeeringCreateRequestByVPCID{Name: region + "-" + other, VPCID: defaults[other]}
	if _, _, err := c.API.VPCs.CreateVPCPeeringByVPCID(c.ctx, defaults[region], request); err != nil {
		c.t.Fatal(err)
	}
}

// Holder returns the node to which the reserved IP leads now; nil if that is none.
func (c *Cluster) Holder() *Node {
	assigns := c.sim.Assigns()
	if len(assigns) == 0 {
		return nil
	}
	droplet := assigns[len(assigns)-1].Droplet
	nodes := c.CurrentNodes()
	i := slices.IndexFunc(nodes, func(n *Node) bool { return n.droplet == droplet })
	if i < 0 {
		return nil
	}
	return nodes[i]
}

// DeleteDroplet deletes a droplet at DigitalOcean, as a person may who does not know doproxy.
func (c *Cluster) DeleteDroplet(id int) error {
	ctx, cancel := context.WithTimeout(c.ctx, 10*time.Second)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodDelete, fmt.Sprintf("http://%s/v2/droplets/%d", cloudAddress, id), http.NoBody)
	if err != nil {
		return err
	}
	response, err := bearer{c.client}.RoundTrip(r)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

// ExistingDroplets returns all droplets that exist at DigitalOcean, whether or not its lists show them.
func (c *Cluster) ExistingDroplets() []dosim.DropletView {
	all := c.sim.Droplets()
	c.machines.mu.Lock()
	defer c.machines.mu.Unlock()
	return slices.DeleteFunc(all, func(d dosim.DropletView) bool { return slices.Contains(c.machines.foreign, d.ID) })
}

// Disown hides a droplet that is not the cluster's from ExistingDroplets and Droplets. Agents still see it.
func (c *Cluster) Disown(id int) {
	c.machines.mu.Lock()
	defer c.machines.mu.Unlock()
	c.machines.foreign = append(c.machines.foreign, id)
}

// Droplets returns the names of a pool's droplets that exist at DigitalOcean, sorted.
func (c *Cluster) Droplets(pool string) []string {
	var names []string
	for _, d := range c.ExistingDroplets() {
		if slices.Contains(d.Tags, "doproxy-pool:"+pool) {
			names = append(names, d.Name)
		}
	}
	slices.Sort(names)
	return names
}
