package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// ErrUnhealthy means that an upgrade did not start because of the cluster's health.
var ErrUnhealthy = errors.New("the cluster is unhealthy")

const replacementTimeout = 15 * time.Minute

// Display shows each node's progress. It is used concurrently.
type Display interface {
	Set(node, state string)
	Done(node, state string)
	Failed(node, state string)
}

// Rollout upgrades a cluster. All progress is kept on the nodes, so another run resumes an interrupted one.
type Rollout struct {
	Options

	Status  func(ctx context.Context) (*pb.GetStatusResponse, error)
	RunStep func(ctx context.Context, n *pb.Node, step Step, progress func(string)) (Report, error)
	Display Display
	Only    []string // node names; default all
	DryRun  bool
	// MayDowngrade allows a release that is older than the installed version, if it has every feature in use.
	MayDowngrade bool
	// Announce gets each changed default that affects the cluster, once, after the checks and before a node switches. It may be nil.
	Announce func(change string)

	announced []string
	targets   []*Target
}

// Target is a node and the outcome of its upgrade.
type Target struct {
	Name    string `json:"node"`
	From    string `json:"previous_version"`
	To      string `json:"version"`
	Changed bool   `json:"changed"`

	node   *pb.Node
	report Report
}

// Run checks all nodes, switches one at a time, and finishes once all are healthy. If a node fails to switch, all are rolled back.
func (r *Rollout) Run(ctx context.Context) ([]*Target, error) {
	for { // another round upgrades the nodes that have joined in the meantime
		batch, err := r.discover(ctx)
		if err == nil {
			err = concurrently(batch, func(t *Target) error { return r.check(ctx, t) })
		}
		if err != nil && len(r.targets) == 0 {
			return nil, fmt.Errorf("%w; no node was changed", err)
		}
		if err == nil {
			r.announce(batch)
		}
		if r.targets = append(r.targets, batch...); err != nil || len(batch) == 0 || r.DryRun {
			return r.targets, err
		}
		if err := r.switchAll(ctx, batch); err != nil {
			return nil, err
		}
		for _, t := range batch {
			if err := r.step(ctx, t, StepFinish); err != nil {
				return nil, fmt.Errorf("the new binary is installed, but the upgrade is incomplete on %w", err)
			}
			r.Display.Done(t.Name, "runs "+t.To)
		}
	}
}

// announce passes on the changed defaults that nodes have reported for the first time.
func (r *Rollout) announce(batch []*Target) {
	for _, t := range batch {
		for _, change := range t.report.ChangedDefaults {
			if r.Announce != nil && !slices.Contains(r.announced, change) {
				r.announced = append(r.announced, change)
				r.Announce(change)
			}
		}
	}
}

// discover returns the selected nodes that are not targets yet, the leader last.
func (r *Rollout) discover(ctx context.Context) (batch []*Target, err error) {
	nodes, err := r.awaitCluster(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range r.Only {
		if !slices.ContainsFunc(nodes, func(n *pb.Node) bool { return nameOf(n) == name }) {
			return nil, fmt.Errorf("--node %q is not a node of this cluster: see `doproxy status`", name)
		}
	}
	var leader []*Target
	for _, n := range nodes {
		switch t := (&Target{Name: nameOf(n), From: n.GetVersion(), node: n}); {
		case len(r.Only) > 0 && !slices.Contains(r.Only, t.Name):
		case n.GetExpelled():
			r.Display.Done(t.Name, "skipped: it has been replaced, and only its droplet remains")
		case slices.ContainsFunc(r.targets, func(known *Target) bool { return known.Name == t.Name && known.To == t.From }):
		case slices.ContainsFunc(r.targets, func(known *Target) bool { return known.Name == t.Name }):
			return nil, fmt.Errorf("%s reports version %q after its upgrade", t.Name, t.From)
		case n.GetLeader():
			leader = append(leader, t)
		default:
			batch = append(batch, t)
		}
	}
	return append(batch, leader...), nil
}

// awaitCluster returns the nodes once none is being replaced and all are healthy. An interrupted run may still be restarting one.
func (r *Rollout) awaitCluster(ctx context.Context) ([]*pb.Node, error) {
	status, err := r.Status(ctx)
	check := func() error { return cmp.Or(err, checkReplacement(status), checkNodes(status.GetNodes())) }
	if err != nil || r.Force || check() == nil {
		return status.GetNodes(), err
	}
	timeout := r.Timeout
	if checkReplacement(status) != nil {
		timeout += replacementTimeout
	}
	if problem := poll(ctx, timeout, func(state string) { r.Display.Set("cluster", state) }, func() error {
		status, err = r.Status(ctx)
		return check()
	}); problem != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnhealthy, problem)
	}
	r.Display.Done("cluster", "healthy")
	return status.GetNodes(), nil
}

// checkReplacement fails while the leader adds or removes a node. A new one may have received the old version.
func checkReplacement(status *pb.GetStatusResponse) error {
	for _, c := range status.GetConditions() {
		if c.GetType() == string(condition.LoadBalancerChanging) {
			return errors.New(c.GetMessage())
		}
	}
	return nil
}

func checkNodes(nodes []*pb.Node) error {
	if len(nodes) == 0 {
		return errors.New("it has no nodes")
	}
	for _, n := range nodes {
		if err := checkNode(n); err != nil {
			return err
		}
	}
	return nil
}

func (r *Rollout) check(ctx context.Context, t *Target) error {
	r.Display.Set(t.Name, "checking")
	if err := r.step(ctx, t, StepCheck); err != nil {
		return err
	}
	t.To, t.Changed = t.report.Version, !t.report.Running || t.report.Unfinished
	state := "checked"
	if t.report.Older {
		if !r.MayDowngrade {
			r.Display.Failed(t.Name, "runs the newer version "+t.From)
			return fmt.Errorf("%s: %w", t.Name, ErrDowngrade)
		}
		state += "; this is a downgrade"
	}
	if t.report.Irreversible {
		state += "; " + errIrreversible.Error()
	}
	r.Display.Done(t.Name, state)
	return nil
}

func (r *Rollout) switchAll(ctx context.Context, batch []*Target) error {
	for _, t := range batch {
		if !t.Changed {
			continue
		}
		err := r.step(ctx, t, StepSwitch)
		if err == nil {
			r.Display.Done(t.Name, "healthy")
			continue
		}
		if ctx.Err() != nil || errors.Is(err, ErrSSH) { // neither says anything about the release
			return err
		}
		// Healthy nodes take turns. Unhealthy ones must not queue behind them, because those wait for the cluster's health.
		if failed := concurrently(batch, func(other *Target) error { return r.rollBack(ctx, other, other == t) }); failed != nil {
			return fmt.Errorf("%w; the rollback is incomplete on %w", err, failed)
		}
		return fmt.Errorf("%w; the upgrade was rolled back", err)
	}
	return nil
}

func (r *Rollout) rollBack(ctx context.Context, t *Target, hasFailed bool) error {
	if !t.report.Unfinished && !hasFailed {
		return nil
	}
	if err := r.step(ctx, t, StepRollBack); err != nil {
		return err
	}
	r.Display.Failed(t.Name, "rolled back")
	return nil
}

// step runs a step. Once a node has been reached, a lost connection is retried, because the node may be rebooting.
func (r *Rollout) step(ctx context.Context, t *Target, step Step) error {
	progress := func(state string) { r.Display.Set(t.Name, state) }
	report, err := r.RunStep(ctx, t.node, step, progress)
	for deadline := time.Now().Add(r.Timeout); step != StepCheck && errors.Is(err, ErrSSH) && time.Now().Before(deadline); {
		progress("reconnecting: " + err.Error())
		if timing.Sleep(ctx, 5*time.Second) != nil {
			return context.Cause(ctx)
		}
		report, err = r.RunStep(ctx, t.node, step, progress)
	}
	if err != nil {
		r.Display.Failed(t.Name, err.Error())
		return fmt.Errorf("%s: %w", t.Name, err)
	}
	t.report = report
	return nil
}

// concurrently calls f for all targets, and returns the first target's error.
func concurrently(targets []*Target, f func(*Target) error) error {
	var wg sync.WaitGroup
	errs := make([]error, len(targets))
	for i, t := range targets {
		wg.Go(func() { errs[i] = f(t) })
	}
	wg.Wait()
	return cmp.Or(errs...)
}
