package control

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// commitTimeout bounds one transaction.
	commitTimeout = 5 * time.Second
	// gatherTick is the period within which the writes of one inventory.WriteTick usually arrive.
	gatherTick = inventory.WriteTick / 10
)

// Runtime is the time that a Runner lives in, and what runs its calls.
type Runtime interface {
	// Now, Wall and At are as those of Clock.
	Now() time.Time
	Wall() time.Time
	At(time.Time) time.Time
	// Go calls do beside the passes, with a context that ends at a deadline, and calls
	// finish between two passes.
	Go(ctx context.Context, deadline time.Time, do func(context.Context) (finish func()))
}

// Runner makes the passes of one controller in one term. Run uses one for each
// controller; a simulation has its own Runtime and decides when a pass is made. It is
// not safe for concurrent use.
type Runner struct {
	options    Options
	controller Controller
	term       Committer
	runtime    Runtime
	publish    func(Report, []inventory.Condition)
	// isVoid says that the term is about to end because of a state, so that nothing is planned on it.
	isVoid func(*inventory.State) bool

	began      time.Time
	written    inventory.Revision // of the last own write: a state to plan from has it
	failures   int                // of commits, in a row
	conditions conditions
	streaks    streaks
	shares     *Shares          // nil without a budget
	planned    *inventory.State // of the last plan; nil before the first
	isUnused   bool             // the last plan has reported on a state that has nothing for the controller

	// Calls that outlive the term have a context of their own.
	outliving     context.Context
	outlivingLeft int  // under way
	unrecorded    bool // one of them has ended, and no pass was completed since
}

// NewRunner returns a Runner for a term that began at a revision: nothing is planned on
// a state from before.
func NewRunner(o Options, c Controller, term Committer, began inventory.Revision, runtime Runtime) *Runner {
	o = o.withDefaults()
	now := runtime.Now()
	var shares *Shares
	if o.Budget != nil {
		shares = &Shares{byName: map[string]*share{}}
	}
	return &Runner{
		options: o, controller: c, term: term, runtime: runtime, publish: func(Report, []inventory.Condition) {},
		isVoid: func(*inventory.State) bool { return false },
		began:  now, written: began, outliving: context.Background(), shares: shares, streaks: streaks{},
		conditions: newConditions(o.Mirror.State().Report, now, c.ConditionMemory),
	}
}

// Pass observes, plans and acts once. It returns when to make the next pass at the
// latest, zero for no such time, and at the earliest.
func (r *Runner) Pass(ctx context.Context) (next, earliest time.Time) {
	plan, ok := r.plan(ctx)
	if !ok {
		return time.Time{}, time.Time{}
	}
	next = plan.Next
	if plan.Report != nil {
		if again := r.report(*plan.Report); !again.IsZero() {
			next = timing.Sooner(next, again)
		}
	}
	for _, c := range plan.Calls {
		if left, more := r.shares.Left(c.Share, r.runtime.Now()); left >= c.requests() {
			r.start(ctx, c)
		} else if next.IsZero() || more.Before(next) {
			next = more
		}
	}
	complete := true
	for _, g := range plan.Groups {
		err := r.commit(ctx, g)
		if err == nil {
			for _, c := range g.Calls {
				r.start(ctx, c)
			}
			next, earliest = r.runtime.Now(), time.Time{} // there is more to see
			continue
		}
		if ctx.Err() != nil {
			return time.Time{}, time.Time{}
		}
		complete = false
		earliest = r.runtime.Now().Add(Backoff(r.failures, r.controller.RetryMin, r.controller.RetryMax))
		next = earliest
		if !errors.Is(err, inventory.ErrConflict) {
			break // the store does not answer
		}
	}
	r.unrecorded = r.unrecorded && !complete
	return next, earliest
}

// plan asks the controller what to do. It is false if the term has ended, or is about to.
func (r *Runner) plan(ctx context.Context) (Plan, bool) {
	state, err := r.options.Mirror.WaitRevision(ctx, r.written)
	if err != nil || r.isVoid(state) {
		return Plan{}, false
	}
	defer r.observe("plan", time.Now(), nil)
	now := r.runtime.Now()
	view := View{Began: r.began, Now: now, WallAhead: r.runtime.Wall().Sub(now), State: state, Shares: r.shares}
	if r.options.Budget != nil {
		view.Budget = r.options.Budget.Allowances(time.Now()).InClock(r.runtime.At)
	}
	plan := r.controller.Plan(view)
	r.planned = state
	r.isUnused = plan.Report != nil && r.controller.IsUnused != nil && r.controller.IsUnused(state)
	return plan, true
}

// needsPass says whether a change of the inventory may concern the controller, and how long that pass can wait. Reports and events come
// several at a time, so that one pass can take in all of them.
func (r *Runner) needsPass() (isNeeded bool, wait time.Duration) {
	state := r.options.Mirror.State()
	if state == r.planned || r.isUnused && r.controller.IsUnused(state) {
		return false, 0
	}
	if r.planned != nil && state.Inventory == r.planned.Inventory {
		wait = inventory.UntilTick(gatherTick)
	}
	return true, wait
}

// commit writes a group in one transaction and records its events.
func (r *Runner) commit(ctx context.Context, g Group) (err error) {
	if len(g.Writes.Ops) > 0 {
		began := time.Now()
		ctx, cancel := context.WithTimeout(ctx, commitTimeout)
		defer cancel()
		var written inventory.Revision
		written, err = r.term.Commit(ctx, g.Writes)
		r.observe("commit", began, err)
		r.written = max(r.written, written)
	}
	switch {
	case err == nil:
		r.failures = 0
		r.record(g.Events...)
	case errors.Is(err, inventory.ErrConflict):
		r.failures++
		r.options.Logger.Debug("the inventory changed concurrently", "controller", r.controller.Name, "error", err)
	default:
		// Whether it was written is unknown: the guards of the next try show it.
		r.failures++
		if ctx.Err() == nil {
			r.options.Logger.Warn("writing to the inventory", "controller", r.controller.Name, "error", err)
		}
	}
	return err
}

// start makes a call, unless it could not have half of its time.
func (r *Runner) start(ctx context.Context, c Call) {
	now := r.runtime.Now()
	timeout := cmp.Or(c.Timeout, r.controller.CallTimeout)
	asked := c.Asked
	if asked.IsZero() {
		asked = now
	}
	c.begin(now)
	if now.Sub(asked) > timeout/2 {
		c.end(now, now, ErrNotSent)
		r.unrecorded = r.unrecorded || c.OutlivesTerm
		return
	}
	r.shares.spend(c, now)
	if c.OutlivesTerm {
		ctx = r.outliving
		r.outlivingLeft++
	}
	r.runtime.Go(ctx, asked.Add(timeout), func(ctx context.Context) (finish func()) {
		sent, began := r.runtime.Now(), time.Now()
		err := c.send(ctx)
		return func() {
			r.observe(c.kind, began, err)
			r.logCause(c)
			r.logFailure(c, err)
			if c.OutlivesTerm {
				r.outlivingLeft--
				r.unrecorded = true
			}
			r.streaks.record(c, err, sent, r.runtime.Now())
			c.end(sent, r.runtime.Now(), cloud.ErrorInClock(err, r.runtime.At))
		}
	})
}

// logCause says for whom a call was made.
func (r *Runner) logCause(c Call) {
	if c.Cause != nil {
		r.options.Logger.Info("called the cloud", append([]any{"call", c.kind, "identity", c.Cause.Identity, "request_id", c.Cause.RequestID},
			c.attrs...)...)
	}
}

func (r *Runner) logFailure(c Call, err error) {
	level := slog.LevelWarn
	switch {
	case err == nil:
		return
	case errors.Is(err, cloud.ErrNotFound): // an answer, and the usual one after a delete
		level = slog.LevelDebug
	}
	r.options.Logger.Log(context.Background(), level, "a call to the cloud failed", append([]any{"call", c.kind, "error", err}, c.attrs...)...)
}

// finish waits for calls that outlive the term, and puts on record what they brought.
// It starts no call.
func (r *Runner) finish(ctx context.Context, finished <-chan func()) {
	for r.outlivingLeft > 0 {
		select {
		case take := <-finished:
			take()
		case <-ctx.Done():
			return
		}
	}
	if !r.unrecorded {
		return
	}
	plan, ok := r.plan(ctx)
	if !ok {
		return
	}
	for _, g := range plan.Groups {
		if len(g.Calls) == 0 && r.commit(ctx, g) != nil {
			return
		}
	}
}

// report adds the calls that keep failing to a plan's report. It makes an event of each condition that is new, and publishes all.
// It returns when to report again, or zero.
func (r *Runner) report(report Report) time.Time {
	failing, again := r.streaks.conditions(r.runtime.Now())
	standing, fresh := r.conditions.update(slices.Concat(report.Conditions, failing), r.runtime.Now(), r.runtime.Wall())
	r.record(fresh...)
	r.publish(report, standing)
	return again
}

func (r *Runner) record(events ...inventory.Event) {
	for _, e := range events {
		e.Time = r.runtime.Wall()
		r.options.Logger.Info("event", "type", e.Type, "of_node", e.Node, "pool", e.Pool, "droplet", e.Droplet, "message", e.Message)
		if r.options.Journal != nil {
			r.options.Journal.Record(e)
		}
	}
}

func (r *Runner) observe(operation string, began time.Time, err error) {
	r.options.Metrics.observe(r.controller.Name, operation, time.Since(began), err)
}
