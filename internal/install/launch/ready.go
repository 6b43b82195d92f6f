package launch

import (
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/doproxy/doproxy/internal/model/readiness"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// waiter waits until the cluster serves. It uses nothing but the API of one member.
type waiter struct {
	*invocation
	member           dialer
	isNew, isManaged bool
	imports          bool // the pool waits for imported droplets, which have no boot deadline

	hasPools    bool
	outdated    []*pb.Condition // what has changed since the restored backup
	unrecovered []string        // the pools that the backup cannot make serve
	unverified  []string        // the warnings about first releases
	failing     []failingPool   // reported after all other steps
	crashed     []string        // the pools whose first crash has been shown
	explained   []string        // the failing health checks that have been shown
}

// status returns the cluster's status. It retries, so that a failed call is never taken for a cluster without problems.
func (w *waiter) status(ctx context.Context) (*pb.GetStatusResponse, error) {
	for deadline := time.Now().Add(w.reach); ; {
		if s := statusOf(ctx, w.member); s != nil {
			return s, nil
		}
		if time.Now().After(deadline) {
			return nil, errors.New("the cluster has stopped reporting its status")
		}
		if err := w.pause(ctx); err != nil {
			return nil, err
		}
	}
}

// awaitReady waits until the load balancers are ready. One that is down in a managed cluster is left to the leader.
func (w *waiter) awaitReady(ctx context.Context) error {
	for _, name := range w.machineNames() {
		if err := w.awaitNode(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

func (w *waiter) awaitNode(ctx context.Context, name string) error {
	for deadline := time.Now().Add(w.reach); ; {
		s, err := w.status(ctx)
		if err != nil {
			return err
		}
		var node *pb.Node
		for _, n := range s.GetNodes() {
			if path.Base(n.GetName()) == name {
				node = n
			}
		}
		gaps := readiness.GapsOf(node)
		switch {
		case len(gaps) == 0:
			w.steps.Done(name, "serves")
			return nil
		case w.isManaged && node.GetHaproxy() != "running":
			return nil
		case time.Now().After(deadline):
			w.steps.Failed(name, gaps[0])
			return fmt.Errorf("%s is not ready: %s", name, gaps[0])
		}
		w.steps.Set(name, "waiting until it is ready: "+gaps[0])
		if err := w.pause(ctx); err != nil {
			return err
		}
	}
}

// awaitVotes waits until the store survives the loss of as many load balancers as it can: a new member votes only after a while.
func (w *waiter) awaitVotes(ctx context.Context) error {
	if w.folder.read().HasEtcd { // its members vote from the start
		return nil
	}
	const place = "store"
	want := (min(w.folder.read().Nodes, maxVoters) - 1) / 2
	for deadline := time.Now().Add(answerTime); ; {
		store := membershipOf(ctx, w.member)
		tolerates := int(store.GetFailureTolerance())
		state := counted(tolerates, "load balancer") + " may fail"
		switch {
		case store != nil && tolerates >= want:
			w.steps.Done(place, state)
			return nil
		case time.Now().After(deadline):
			w.steps.Failed(place, state)
			return errors.New("not all load balancers are voters yet: see `doproxy cluster member list`")
		case store != nil:
			w.steps.Set(place, state+" so far")
		}
		if err := w.pause(ctx); err != nil {
			return err
		}
	}
}

// awaitFirewalls waits until the leader's firewall rules are in effect.
func (w *waiter) awaitFirewalls(ctx context.Context) error {
	const place = "pool firewalls"
	s, err := w.status(ctx)
	if err != nil || !w.hasPools || !s.GetSettings().GetFirewalls().GetManaged() {
		return err
	}
	if _, err := followOperation(ctx, w.member, "settings.firewalls", w.progressOf(place)); err != nil {
		w.steps.Failed(place, explain(err))
		return err
	}
	w.steps.Done(place, "in effect")
	return nil
}
