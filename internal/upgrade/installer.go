package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

var errIrreversible = errors.New("the new version changes the schema or the Raft log format, so it cannot be rolled back")

// machine is what an installer does to its node.
type machine interface {
	report(ctx context.Context) (Report, error)
	check(ctx context.Context) error
	// swap keeps the installed binary as the previous one, and installs the new one. restore reinstalls the previous one, and
	// discardPrevious forgets it.
	swap() error
	restore() error
	discardPrevious() error
	// runsInstalled reports whether the agent was started from the installed binary.
	runsInstalled(ctx context.Context) bool
	// restart restarts an agent through the API, which rejects that while another one restarts. Without an agent it uses systemd.
	restart(ctx context.Context, agent *pb.Node) error
	observe(ctx context.Context) (view, error)
	// finish installs the package or the units, and reports whether that restarts the agent.
	finish(ctx context.Context) (bool, error)
	cleanUp() error
}

// view is the cluster as the local agent sees it.
type view struct {
	nodes []*pb.Node
	store *pb.Store
}

func (v view) self() *pb.Node {
	if i := slices.IndexFunc(v.nodes, func(n *pb.Node) bool { return n.GetName() == v.store.GetNode() }); i >= 0 {
		return v.nodes[i]
	}
	return nil
}

// check returns why one of these nodes is not a healthy member of a working cluster, or nil.
func (v view) check(nodes ...*pb.Node) error {
	if err := checkNodes(nodes); err != nil {
		return err
	}
	if v.store.GetError() != "" || v.store.GetType() == "raft" && v.store.GetMembership() == nil {
		return errors.New("the store is unavailable")
	}
	if !slices.ContainsFunc(v.nodes, (*pb.Node).GetLeader) {
		return errors.New("the cluster has no leader")
	}
	for _, n := range nodes {
		isBehind := func(m *pb.Member) bool { return m.GetNode() == n.GetName() && !m.GetHealthy() }
		if slices.ContainsFunc(v.store.GetMembership().GetMembers(), isBehind) {
			return fmt.Errorf("the store member on %s has not caught up", nameOf(n))
		}
	}
	return nil
}

// installer runs the steps of an upgrade on one node.
type installer struct {
	Options

	machine  machine
	progress func(string)
}

func (i *installer) run(ctx context.Context, step Step) (Report, error) {
	before, err := i.machine.report(ctx)
	if err != nil {
		return before, err
	}
	switch step {
	case StepCheck:
		return before, i.machine.check(ctx)
	case StepSwitch:
		err = i.switchOver(ctx, before)
	case StepRollBack:
		err = i.rollBack(ctx)
	case StepFinish:
		return Report{Version: before.Version, Installed: true, Running: true}, i.finish(ctx)
	default:
		err = fmt.Errorf("unknown step %q", step)
	}
	if err != nil {
		return before, err
	}
	return i.machine.report(ctx)
}

func (i *installer) switchOver(ctx context.Context, before Report) error {
	err := i.machine.swap()
	if err == nil && !before.Running {
		err = i.restart(ctx, i.Force)
	}
	if err == nil {
		err = i.awaitHealthy(ctx)
	}
	if err != nil {
		// The operator's connection may be gone, so the node does not wait to be told. If this fails, StepRollBack reports why.
		if failed := i.rollBack(ctx); failed != nil {
			i.progress("the rollback failed: " + failed.Error())
		}
	}
	return err
}

func (i *installer) rollBack(ctx context.Context) error {
	state, err := i.machine.report(ctx)
	switch {
	case err != nil:
		return err
	case !state.Unfinished && state.Installed:
		return errors.New("the new version was already installed, so there is no previous binary")
	case !state.Unfinished:
		return nil
	case state.Irreversible:
		return errIrreversible
	}
	i.progress("rolling back")
	if err := i.machine.restore(); err != nil {
		return err
	}
	if !i.machine.runsInstalled(ctx) {
		// An agent that is down, or cut off from the store, cannot wait for its turn. The grace period outlasts an election.
		isBroken := poll(ctx, min(i.Timeout, 10*time.Second), i.progress, func() error {
			v, err := i.machine.observe(ctx)
			return cmp.Or(err, v.check(v.self()))
		}) != nil
		if err := i.restart(ctx, i.Force || isBroken); err != nil {
			return err
		}
		if err := i.awaitHealthy(ctx); err != nil {
			return err
		}
	}
	return i.machine.discardPrevious()
}

func (i *installer) finish(ctx context.Context) error {
	restarts, err := i.machine.finish(ctx)
	if err == nil && restarts {
		if i.Force { // the package's own restart would wait for the other nodes
			err = i.machine.restart(ctx, nil)
		}
		err = cmp.Or(err, i.awaitHealthy(ctx))
	}
	if err != nil {
		return err
	}
	return i.machine.cleanUp()
}

// restart has the agent run the installed binary: immediately, or once all nodes are healthy and no other agent is restarting.
func (i *installer) restart(ctx context.Context, immediately bool) error {
	i.progress("restarting the agent")
	if immediately {
		return i.machine.restart(ctx, nil)
	}
	err := poll(ctx, i.Timeout, i.progress, func() error {
		if i.machine.runsInstalled(ctx) { // it has crashed, or the response to the request was lost
			return nil
		}
		v, err := i.machine.observe(ctx)
		if err := cmp.Or(err, v.check(v.self()), v.check(v.nodes...)); err != nil {
			return err
		}
		return i.machine.restart(ctx, v.self())
	})
	if err != nil {
		return fmt.Errorf("could not restart safely within %v: %w", i.Timeout, err)
	}
	return nil
}

// awaitHealthy returns once one agent process has run the installed binary, and has been healthy, for MinHealthy.
func (i *installer) awaitHealthy(ctx context.Context) error {
	var started, since time.Time
	err := poll(ctx, i.Timeout+i.MinHealthy, i.progress, func() error {
		v, err := i.machine.observe(ctx)
		err = cmp.Or(err, v.check(v.self()))
		if !i.machine.runsInstalled(ctx) {
			err = errors.New("the agent has not started")
		} else if err == nil && v.self().GetAppliedRevision() == 0 {
			err = errors.New("the agent has not configured HAProxy")
		}
		if err != nil {
			since = time.Time{}
			return err
		}
		if start := v.self().GetStartTime().AsTime(); since.IsZero() || !start.Equal(started) {
			started, since = start, time.Now()
		}
		if time.Since(since) < i.MinHealthy {
			return fmt.Errorf("the agent must stay healthy for %v", i.MinHealthy)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("not healthy %v after its restart: %w", i.Timeout, err)
	}
	return nil
}
