package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/controller/uplink"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// handoverRetry is the pause after a handover that did not take the leadership away.
	handoverRetry = 5 * time.Second
	// campaignDelay is the head start of better candidates in an election on etcd.
	campaignDelay = time.Second
)

var errNoAPI = errors.New("DigitalOcean's API does not respond to this node, but does to another")

func (a *agent) newUplink(n *nodeParts) *uplink.Monitor {
	return uplink.NewMonitor(uplink.Options{
		Node: a.cfg.Node, State: a.mirror.State, Dial: a.o.DialPublic, HAProxy: n.haproxy, Report: n.reporter.SetUplink,
		Ping: func(ctx context.Context) error { return digitalocean.Ping(ctx, a.cloudOptions(noCluster)) },
	})
}

func (a *agent) newRestartWatch(n *nodeParts) *uplink.RestartWatch {
	return &uplink.RestartWatch{Node: a.cfg.Node, Mirror: a.mirror, Dial: a.o.DialPublic, Report: n.reporter.SetRestartingPeers}
}

// watchUplink probes the public network. A node without DigitalOcean has no API to test, and moves no address.
func (a *agent) watchUplink(ctx context.Context) error {
	if a.cfg.NoCloud {
		return nil
	}
	return a.uplink.Run(ctx)
}

// noteStalledCall has the API tested.
func (a *agent) noteStalledCall() { a.uplink.NoteStalledCall() }

// handOverWithoutAPI gives the leadership to a node that can act, whenever this one cannot, until the term ends.
func (a *agent) handOverWithoutAPI(ctx context.Context, resign context.CancelCauseFunc) {
	wake, cancel := a.mirror.Subscribe()
	defer cancel()
	for ctx.Err() == nil {
		successors := eligibility.Successors(a.mirror.State(), a.cfg.Node)
		if len(successors) == 0 {
			select {
			case <-wake:
			case <-ctx.Done():
			}
			continue
		}
		if pause := time.Until(a.nextHandover); pause > 0 {
			_ = timing.Sleep(ctx, pause)
			continue
		}

		a.nextHandover = time.Now().Add(handoverRetry)
		if err := a.yieldTo(successors, resign); err != nil {
			a.logger.Warn("cannot hand the leadership over", "because", errNoAPI, "error", err)
			continue
		}
		a.uplink.NoteHandover()
		a.journal.Record(inventory.Event{Type: condition.LeaderHandedOver, Node: a.cfg.Node, Message: fmt.Sprintf(
			"%s handed the leadership over, because DigitalOcean's API does not respond to it, but does to %s", a.cfg.Node, successors[0])})
		return
	}
}

// yieldTo ends this node's term in favor of one of the successors. With etcd, they win the election through delayCampaign.
func (a *agent) yieldTo(successors []string, resign context.CancelCauseFunc) error {
	if a.cfg.Store == config.StoreRaft {
		return a.o.Raft.YieldTo(successors...)
	}
	resign(errNoAPI)
	return nil
}

// delayCampaign returns how long this node leaves a vacancy to better candidates.
func (a *agent) delayCampaign() time.Duration {
	if eligibility.HasBetterCandidate(a.mirror.State(), a.cfg.Node) {
		return campaignDelay
	}
	return 0
}
