package agent

import (
	"context"
	"path/filepath"

	"github.com/doproxy/doproxy/internal/controller/incident"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/webhook"
)

func (a *agent) newWatchdog() *incident.Watchdog {
	return incident.NewWatchdog(incident.WatchdogOptions{
		Node: a.cfg.Node, Path: filepath.Join(a.cfg.StateDir, "outage.json"), State: a.mirror.State, StoreProblem: a.storeProblem,
		Peers: a.peers, Sender: a, Logger: a.logger,
	})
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
	c := &inventory.Condition{Node: a.cfg.Node, Fix: "start the nodes that are down; if most are lost, see docs/disaster-recovery.md"}
	switch st, readOnly := a.mirror.State(), a.storeConditions(); {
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
