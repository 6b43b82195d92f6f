package agent

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/election"
	electionraft "github.com/doproxy/doproxy/election/raft"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/node"
)

func (a *agent) newElector() (*election.Elector, error) {
	candidate := election.Options{
		Store: a.store, Leaser: a.store, Keys: a.keys, ID: a.cfg.Node, TTL: a.cfg.LeaseTTL,
		Logger: a.logger, OnChange: a.metrics.setLeading, Delay: a.delayCampaign,
	}
	if a.cfg.Store == config.StoreRaft {
		candidate.Mandate = electionraft.Mandate(a.o.Raft)
	}
	return election.New(candidate)
}

// runForLeader campaigns, unless this node must not lead.
func (a *agent) runForLeader(ctx context.Context, elector *election.Elector) error {
	if a.cfg.NeverLead {
		return a.abstain(ctx)
	}
	return a.campaign(ctx, elector)
}

// abstain makes the store choose another leader until ctx ends.
func (a *agent) abstain(ctx context.Context) error {
	if a.cfg.Store != config.StoreRaft {
		<-ctx.Done()
		return ctx.Err()
	}
	return electionraft.Abstain(ctx, a.o.Raft)
}

// yieldOtherStore leaves the leadership of an integrated store that this node does not use yet to an agent that does.
func (a *agent) yieldOtherStore(ctx context.Context) error {
	if a.o.Raft == nil || a.cfg.Store == config.StoreRaft {
		return nil
	}
	return electionraft.Abstain(ctx, a.o.Raft)
}

// campaign runs for leader while the store holds records that this agent may act on. An agent of an older version must not keep a newer
// one from leading, and a cluster that is not initialized has no leader.
func (a *agent) campaign(ctx context.Context, elector *election.Elector) error {
	wake, cancel := a.mirror.Subscribe()
	defer cancel()
	for ctx.Err() == nil {
		if s := a.mirror.State(); inventory.Untrusted(s.Err) || s.Meta == nil {
			if err := a.abstainWhileUntrusted(ctx, wake); err != nil {
				return err
			}
			continue
		}
		if err := a.campaignWhileTrusted(ctx, elector); err != nil && ctx.Err() == nil && !errors.Is(err, context.Canceled) {
			return err
		}
	}
	return ctx.Err()
}

// abstainWhileUntrusted lets another node lead until the inventory changes.
func (a *agent) abstainWhileUntrusted(ctx context.Context, wake <-chan struct{}) error {
	abstainCtx, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		defer stop()
		select {
		case <-wake:
		case <-abstainCtx.Done():
		}
	}()
	if s := a.mirror.State(); errors.Is(s.Err, inventory.ErrMoved) || s.Meta == nil {
		// No node can lead, so handing over the store's leadership would only pass it around.
		<-abstainCtx.Done()
		return ctx.Err()
	}
	if err := a.abstain(abstainCtx); err != nil && abstainCtx.Err() == nil {
		return err
	}
	return ctx.Err()
}

func (a *agent) campaignWhileTrusted(ctx context.Context, elector *election.Elector) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	wake, cancel := a.mirror.Subscribe()
	defer cancel()
	go func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-wake:
			}
			if inventory.Untrusted(a.mirror.State().Err) {
				stop()
			}
		}
	}()
	return elector.Run(ctx, a.leadWhileAble)
}

// leadWhileAble leads until the term ends, or another node is better able to call DigitalOcean.
func (a *agent) leadWhileAble(ctx context.Context, term election.Term) error {
	var handover sync.WaitGroup
	defer handover.Wait()
	ctx, resign := context.WithCancelCause(ctx)
	defer resign(nil)
	handover.Go(func() { a.handOverWithoutAPI(ctx, resign) })

	err := a.lead(ctx, term, resign)
	if cause := context.Cause(ctx); errors.Is(cause, errNoAPI) || errors.Is(cause, errLeaving) {
		return cause
	}
	return err
}

// lead runs the controllers for one term, for the cluster whose UID the inventory has when the term begins.
func (a *agent) lead(ctx context.Context, term election.Term, resign context.CancelCauseFunc) error {
	state, err := a.mirror.WaitRevision(ctx, term.Created)
	if err != nil {
		return err
	}
	if state.Meta == nil {
		return fmt.Errorf("cannot lead: %w", node.ErrNoCluster)
	}
	if r := state.Report; r != nil {
		a.budget.RestoreLimit(r.Usage.APILimit, r.Usage.APIRemaining, r.Usage.APIReset, time.Now())
	}

	l, err := a.newLeader(state.Meta.UID)
	if err != nil {
		return err
	}
	l.resign = resign
	controllers, err := l.controllers()
	if err != nil {
		return err
	}

	var scopes sync.WaitGroup
	defer scopes.Wait()
	scopesCtx, stop := context.WithCancel(ctx)
	defer stop()
	if !a.cfg.NoCloud {
		scopes.Go(func() { a.watchScopes(scopesCtx, l.client) })
	}

	defer a.metrics.autoscaler.Reset()
	return control.Run(ctx, term, term.Created, control.Options{
		Node: a.cfg.Node, Keys: a.keys, Mirror: a.mirror, Budget: &a.budget, Journal: a.journal,
		Logger: a.logger, Metrics: a.metrics.control, Wall: a.o.Now,
	}, controllers...)
}

// digitalOcean returns the API client for the cluster with a UID.
func (a *agent) digitalOcean(uid string) (*digitalocean.Client, error) {
	return digitalocean.New(a.cloudOptions(uid))
}

func (a *agent) cloudOptions(uid string) digitalocean.Options {
	return digitalocean.Options{
		Token: a.token.Get, BaseURL: a.cfg.DigitalOcean.URL, Allow: a.cfg.DigitalOcean.Allow,
		Cluster: uid, UserAgent: "doproxy/" + a.version, Budget: &a.budget, Transport: a.o.Cloud,
		UserData: userDataReader(a.cfg), OnRequest: a.metrics.observeRequest, OnStall: a.noteStalledCall,
	}
}
