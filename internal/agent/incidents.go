package agent

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/controller/incident"
	"github.com/doproxy/doproxy/internal/model/launchedetcd"
	"github.com/doproxy/doproxy/internal/model/storeaccess"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/webhook"
)

func (a *agent) newWatchdog(h HAProxy) *incident.Watchdog {
	return incident.NewWatchdog(incident.WatchdogOptions{
		Node: a.cfg.Node, Path: filepath.Join(a.cfg.StateDir, "outage.json"), State: a.mirror.State, StoreProblem: a.storeProblem,
		Report: func() *inventory.Node { return currentReport(a.cfg.Node, a.mirror.State(), h) },
		Peers:  a.peers, Site: a.site(), Sender: a, Logger: a.logger,
	})
}

// site returns how to reach the load balancers as a client. It takes the other nodes to have this one's ports, and prefers plain HTTP.
func (a *agent) site() incident.Site {
	var sites []incident.Site
	for _, bind := range a.cfg.HAProxy.Binds {
		_, text, _ := net.SplitHostPort(bind.Address)
		if port, err := strconv.ParseUint(text, 10, 16); err == nil {
			sites = append(sites, incident.Site{Dial: a.o.DialPublic, Port: uint16(port), IsTLS: bind.Certificate != ""})
		}
	}
	if len(sites) == 0 {
		return incident.Site{Dial: a.o.DialPublic, Port: 80}
	}
	plain := slices.IndexFunc(sites, func(s incident.Site) bool { return !s.IsTLS })
	return sites[max(plain, 0)]
}

// currentReport returns the part of a node's report that says what its HAProxy serves, for when the store takes no reports.
func currentReport(name string, st *inventory.State, h HAProxy) *inventory.Node {
	status, sample := h.Status(), h.Sample()
	n := &inventory.Node{
		Name: name, HAProxy: string(status.State), Error: status.Error, Servers: map[string]inventory.ServerState{},
		Applied: inventory.Revision(status.Applied), ServersApplied: inventory.Revision(status.ServersApplied),
	}
	for d := range st.WithUpstreams().Droplets.Values() {
		switch server, _ := sample.Server(d.Pool, haproxy.ServerName(d.ID)); {
		case !server.Checked:
			n.Servers[d.Name] = inventory.ServerState{Health: inventory.Unchecked}
		case !server.Up:
			n.Servers[d.Name] = inventory.ServerState{Health: inventory.Down}
		}
	}
	return n
}

func (a *agent) newLedger() *incident.Ledger {
	return &incident.Ledger{
		Node: a.cfg.Node, Path: filepath.Join(a.cfg.StateDir, "incidents.json"), Mirror: a.mirror, Store: a.store, Keys: a.keys,
		Sources: a.health, Logger: a.logger,
	}
}

// storeProblem returns why no leader can record an incident, as this node sees it, or nil.
func (a *agent) storeProblem() *inventory.Condition {
	const effect = ": scaling, healing and failover are suspended"
	c := &inventory.Condition{Node: a.cfg.Node,
		Fix: "start the nodes that are down; if most are lost, see `doproxy help docs/disaster-recovery.md`"}
	if name := a.cfg.LaunchedEtcd(); name != "" {
		c.Fix = launchedetcd.QuorumFix(name, "the nodes that are down")
	}
	switch st, readOnly := a.mirror.State(), a.storeConditions(); {
	case storeaccess.Fix(st.Err) != "":
		c.Type = inventory.EventStoreUnreachable
		c.Message = "this node cannot use the store" + effect + ": " + st.Err.Error()
		c.Fix = storeaccess.Fix(st.Err)
	case errors.Is(st.Err, inventory.ErrMoved):
		c.Type = inventory.EventStoreUnreachable
		c.Message = "a store migration is unfinished" + effect + ": " + st.Err.Error()
		c.Fix = "finish it on every load balancer: see `doproxy help docs/storage.md#migrate-between-stores`"
	case st.Err != nil || !st.Listed:
		c.Type, c.Message = inventory.EventStoreUnreachable, "the store has lost its quorum or is unreachable"+effect
	case len(readOnly) > 0:
		return &readOnly[0]
	case st.Leader.Name == "":
		c.Type, c.Message = inventory.EventNoLeader, "the cluster has no leader"+effect
	default:
		return nil
	}
	return c
}

// Send implements webhook.Sender, with a cluster name that may come from the inventory.
func (a *agent) Send(ctx context.Context, w *inventory.Webhook, e inventory.Event) (webhook.Answer, error) {
	return webhook.NewClient(incident.ClusterName(a.cfg.Cluster, a.mirror.State(), e), "doproxy/"+a.version, a.o.Webhooks).Send(ctx, w, e)
}
