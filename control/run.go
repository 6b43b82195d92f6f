package control

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/election"
	"github.com/doproxy/doproxy/inventory"
)

// ErrRestored ends a term because the store was restored from an older copy.
var ErrRestored = errors.New("the store was restored from an older copy")

// outliveFor is how long calls with OutlivesTerm may still take.
const outliveFor = 3 * time.Second

// Mirror is the leader's view of the inventory. *mirror.Mirror is one.
type Mirror interface {
	State() *inventory.State
	// Subscribe returns a channel that receives when the state has changed since it was
	// last read.
	Subscribe() (wake <-chan struct{}, cancel func())
	// WaitRevision returns the first state as of a revision or later. Its only error is
	// that of ctx.
	WaitRevision(ctx context.Context, rev inventory.Revision) (*inventory.State, error)
}

// Committer runs transactions that fail once the term is over.
type Committer interface {
	Commit(ctx context.Context, txn inventory.Txn) (inventory.Revision, error)
}

// Journal keeps events; Record does not block. *inventory.Journal is one.
type Journal interface {
	Record(e inventory.Event)
}

var (
	_ Journal   = (*inventory.Journal)(nil)
	_ Committer = election.Term{}
)

// Options are what all controllers share. Keys and Mirror are needed.
type Options struct {
	// Node is the leader's name in its report.
	Node   string
	Keys   inventory.Keys
	Mirror Mirror
	// Budget of calls to the cloud; nil is no bound.
	Budget  *cloud.Budget
	Journal Journal
	Logger  *slog.Logger
	Metrics *Metrics
	// Wall is the wall clock that a term's Clock begins with and follows; nil is time.Now.
	Wall func() time.Time
}

func (o Options) withDefaults() Options {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o
}

// Run runs controllers until ctx, which is the term's, ends. It then returns ctx's cause
// once every call that they started is over. began is the revision at which the term
// began: nothing is planned on a state from before.
func Run(ctx context.Context, term Committer, began inventory.Revision, o Options, controllers ...Controller) error {
	if o.Keys == (inventory.Keys{}) || o.Mirror == nil {
		return errors.New("control: no keys or no mirror")
	}
	for _, c := range controllers {
		if err := c.validate(); err != nil {
			return err
		}
	}
	state, err := o.Mirror.WaitRevision(ctx, began)
	if err != nil {
		return context.Cause(ctx)
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	clock, reports := NewClock(o.Wall), newReporter(o, controllers, state.Report)
	var running sync.WaitGroup
	for i, c := range controllers {
		scheduler := newScheduler(clock, c.MinInterval)
		runner := NewRunner(o, c, term, began, scheduler)
		runner.publish = func(r Report, standing []inventory.Condition) { reports.publish(i, r, standing) }
		runner.isVoid = func(s *inventory.State) bool { return s.Restored != state.Restored }
		running.Go(func() { runner.run(ctx, scheduler) })
	}
	running.Go(func() { reports.run(ctx, term) })
	running.Go(func() {
		if o.awaitRestore(ctx, state.Restored) {
			end(ErrRestored)
		}
	})
	running.Go(func() {
		if clock.awaitFarOff(ctx) {
			end(errClockSet)
		}
	})
	running.Wait()
	return context.Cause(ctx)
}

// run makes passes until the term ends.
func (r *Runner) run(ctx context.Context, s *scheduler) {
	defer s.end()
	var stop context.CancelFunc
	r.outliving, stop = context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	defer context.AfterFunc(ctx, func() {
		if !gaveUp(ctx) {
			stop() // another may lead by now
		}
	})()
	wake, unsubscribe := r.options.Mirror.Subscribe()
	defer unsubscribe()
	s.run(ctx, wake, r)
	if gaveUp(ctx) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), outliveFor)
		defer cancel()
		r.finish(ctx, s.finished)
	}
}

// gaveUp says whether a term's context ended because this process wanted it so.
func gaveUp(ctx context.Context) bool {
	cause := context.Cause(ctx)
	return !errors.Is(cause, election.ErrDeposed) && !errors.Is(cause, inventory.ErrLeaseLost)
}

// awaitRestore waits until the store was restored from an older copy, and is false if
// ctx ends before. A leader key and a lease that are in that copy live on, but what
// runners know of revisions is void: they would wait for ones that are long to come.
func (o Options) awaitRestore(ctx context.Context, before int) bool {
	wake, cancel := o.Mirror.Subscribe()
	defer cancel()
	for {
		select {
		case <-ctx.Done():
			return false
		case <-wake:
		}
		if o.Mirror.State().Restored != before {
			return true
		}
	}
}
