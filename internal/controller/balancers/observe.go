package balancers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/keyring/sealing"
	"github.com/doproxy/doproxy/internal/model/launchedetcd"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
)

// probeTimeout limits a connection attempt to a node that is down.
const probeTimeout = 3 * time.Second

// observation is what DigitalOcean, the store and the network say about the load balancers. It is complete, or there is none.
type observation struct {
	cluster string // the name in their tag; empty if no member has one
	// droplets are those with the tag, and those of members and machines. deleted are the ones that are neither listed nor found by ID.
	droplets map[int64]cloud.Droplet
	deleted  map[int64]bool
	listed   time.Time          // when droplets was read
	reserved []cloud.ReservedIP // only while no machine is changing
	// listening are the nodes that are down, but accept client connections.
	listening    map[string]bool
	store        inventory.Membership
	needsSealing bool
	installErr   error    // from Installer.Check
	obstacle     Obstacle // to an addition; only while no machine is changing
}

// hasCurrentDroplets reports whether the droplets need not be read again. Between its boot and its deletion, a changing machine waits for
// SSH, the store or its clients, and not for DigitalOcean.
func (o *observation) hasCurrentDroplets(s *inventory.State) bool {
	if o == nil || s.Machines.Changing() == "" || time.Since(o.listed) >= waitingPoll {
		return false
	}
	m := s.Machines.ByName[s.Machines.Changing()]
	d := o.droplets[m.Droplet]
	return m.Phase != inventory.MachineDeleting && d.Status == "active" && d.PrivateIPv4.IsValid()
}

// observe returns a new observation. last may be nil.
func (d driver) observe(ctx context.Context, s *inventory.State, last *observation) (o *observation, err error) {
	o = &observation{droplets: map[int64]cloud.Droplet{}, deleted: map[int64]bool{}, listening: map[string]bool{}}
	if last.hasCurrentDroplets(s) {
		o.cluster, o.droplets, o.deleted, o.listed = last.cluster, last.droplets, last.deleted, last.listed
	} else if err := d.observeDroplets(ctx, s, o); err != nil {
		return nil, err
	}
	if s.Machines.Changing() == "" {
		o.installErr = d.Installer.Check()
		if o.reserved, err = d.Account.ReservedIPs(ctx); err != nil && !cloud.IsRefused(err, http.StatusForbidden) {
			return nil, err
		}
		for _, m := range s.Machines.All() {
			if droplet, exists := o.droplets[m.Droplet]; exists && droplet.Status != "off" && !isServing(s, m.Name) {
				o.listening[m.Name] = d.isListening(ctx, droplet, clientPorts(s))
			}
		}
	}
	if o.obstacle, err = d.checkAddition(ctx, s); err != nil {
		return nil, err
	}
	o.needsSealing = sealing.IsPending(d.Store, s)
	o.store, err = d.Store.Members(ctx)
	return o, cmp.Or(err, ctx.Err())
}

// checkAddition returns what keeps the store from taking another member.
func (d driver) checkAddition(ctx context.Context, s *inventory.State) (Obstacle, error) {
	if d.CheckAddition == nil || s.Machines.Changing() != "" {
		return Obstacle{}, nil
	}
	if name := launchedetcd.OutdatedNode(s); name != "" {
		return Obstacle{Why: name + " runs an older version of doproxy", Fix: "run `doproxy upgrade`"}, nil
	}

	var down []string
	for _, m := range s.Machines.All() {
		if !isServing(s, m.Name) {
			down = append(down, m.Name)
		}
	}
	return d.CheckAddition(ctx, down)
}

func (d driver) observeDroplets(ctx context.Context, s *inventory.State, o *observation) error {
	o.listed = time.Now()
	if s.Machines != nil {
		o.cluster = s.Machines.Cluster
		tagged, err := d.Account.Tagged(ctx, provision.Tag(o.cluster))
		if err != nil {
			return err
		}
		for _, droplet := range tagged {
			o.droplets[droplet.ID] = droplet
		}
	}
	known := map[int64]bool{}
	for _, m := range s.Machines.All() {
		known[m.Droplet] = true
	}
	for m := range s.Members.Values() {
		known[m.Droplet] = true
	}
	// Nothing is decided about the others during a change, until it is slow enough to hold up their repair.
	if name := s.Machines.Changing(); name != "" && time.Since(s.Machines.ByName[name].Since) < waitingTimeout {
		known = map[int64]bool{s.Machines.ByName[name].Droplet: true}
	}
	for _, id := range slices.Sorted(maps.Keys(known)) {
		if _, isListed := o.droplets[id]; isListed || id == 0 {
			continue
		}
		switch droplet, err := d.Account.Droplet(ctx, id); {
		case errors.Is(err, cloud.ErrNotFound):
			o.deleted[id] = true
		case err != nil:
			return err
		case isWronglyUnlisted(s, droplet): // the list may then also hide an unrecorded droplet, whose name would be used again
			return fmt.Errorf("DigitalOcean's list of load balancers is incomplete: it omits %s", droplet.Name)
		default:
			o.droplets[id], o.cluster = droplet, cmp.Or(o.cluster, provision.ClusterOf(droplet))
		}
	}
	return nil
}

// isWronglyUnlisted reports whether the list by tag should have had a droplet that was found only by its ID.
func isWronglyUnlisted(s *inventory.State, d cloud.Droplet) bool {
	if s.Machines == nil || s.Machines.Changing() != "" {
		return false
	}
	isAlive := s.Nodes.Get(d.Name) != nil
	return isAlive && time.Since(d.Created) > listLag && slices.Contains(d.Tags, provision.Tag(s.Machines.Cluster))
}

// clientPorts returns the ports on which the live nodes accept clients.
func clientPorts(s *inventory.State) map[uint16]bool {
	ports := map[uint16]bool{}
	for n := range s.Nodes.Values() {
		for _, bind := range n.Binds {
			ports[bind.Port()] = true
		}
	}
	return ports
}

// isListening reports whether a droplet accepts a connection on any of the ports, from the internet or the VPC. Without ports it cannot
// tell, and assumes so.
func (d driver) isListening(ctx context.Context, droplet cloud.Droplet, ports map[uint16]bool) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var accepted atomic.Bool
	var probes sync.WaitGroup
	for _, address := range []netip.Addr{droplet.PublicIPv4, droplet.PrivateIPv4} {
		if !address.IsValid() {
			continue
		}
		for port := range ports {
			probes.Go(func() {
				if conn, err := d.Dial(ctx, "tcp", netip.AddrPortFrom(address, port).String()); err == nil {
					conn.Close()
					accepted.Store(true)
					cancel()
				}
			})
		}
	}
	probes.Wait()
	return accepted.Load() || len(ports) == 0
}
