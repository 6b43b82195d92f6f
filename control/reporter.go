package control

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// reportInterval is the least time between two of the leader's reports, usageInterval
	// that between two which differ in the use of the limits alone, and callsInterval in
	// the account's API calls alone.
	reportInterval = 100 * time.Millisecond
	usageInterval  = time.Second
	callsInterval  = 10 * time.Second
	// completeWithin is how long the first report of a term waits for all controllers to
	// have seen the cloud: it would lack conditions that stand.
	completeWithin = 5 * time.Second
	// maxDifferences bounds those of a report.
	maxDifferences = 200
)

// reporter puts together what the controllers of one term report, and keeps it on
// record.
type reporter struct {
	node   string
	keys   inventory.Keys
	budget *cloud.Budget
	change chan struct{} // has room for one

	mu    sync.Mutex
	parts []reportPart
	// What the leader before reported of these stands until a controller knows better.
	sizes      inventory.Sizes
	unrecorded []inventory.UnrecordedDroplet
}

// reportPart is what one controller has reported.
type reportPart struct {
	inventory.Report
	complete bool
	verifies bool
}

// newReporter returns the reporter of these controllers. before is the report of the last
// leader, or nil.
func newReporter(o Options, controllers []Controller, before *inventory.Report) *reporter {
	r := &reporter{node: o.Node, keys: o.Keys, budget: o.Budget, change: make(chan struct{}, 1), parts: make([]reportPart, len(controllers))}
	for i, c := range controllers {
		r.parts[i].verifies = c.Verifies
	}
	if before != nil {
		r.sizes, r.unrecorded = before.Sizes, before.Unrecorded
	}
	return r
}

// publish takes in the report of a controller, with the conditions that stand.
func (r *reporter) publish(controller int, report Report, standing []inventory.Condition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	part := &r.parts[controller]
	part.complete = !report.Incomplete
	part.Conditions, part.CloudError = standing, report.CloudError
	part.Waits = report.Waits
	if report.Usage != nil {
		part.Usage, r.unrecorded = *report.Usage, report.Unrecorded
	}
	if report.Sizes != nil {
		part.Sizes = *report.Sizes
	}
	if report.Verified != "" {
		part.Verified, part.Differences = report.Verified, report.Differences
	}
	select {
	case r.change <- struct{}{}:
	default:
	}
}

// merged is the leader's report as of now. It is complete if all controllers have seen
// the cloud.
func (r *reporter) merged() (all inventory.Report, complete bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	all, complete = inventory.Report{Node: r.node, Sizes: r.sizes, Unrecorded: r.unrecorded}, true
	throttled := func(c inventory.Condition) bool { return c.Type == inventory.EventThrottled }
	first := true
	for _, part := range r.parts {
		complete = complete && part.complete
		for _, c := range part.Conditions {
			if !throttled(c) || !slices.ContainsFunc(all.Conditions, throttled) { // all controllers use one account
				all.Conditions = append(all.Conditions, c)
			}
		}
		all.Waits = append(all.Waits, part.Waits...)
		all.CloudError = cmp.Or(all.CloudError, part.CloudError)
		all.Usage = cmp.Or(all.Usage, part.Usage)
		if part.Prices != nil {
			all.Sizes = part.Sizes
		}
		if part.verifies && (first || part.Verified < all.Verified) { // it is done when all have done it
			all.Verified, first = part.Verified, false
		}
		all.Differences = append(all.Differences, part.Differences...)
	}
	all.Differences = all.Differences[:min(len(all.Differences), maxDifferences)]
	if r.budget != nil {
		u := &all.Usage
		u.APILimit, u.APIRemaining, u.APIReset, u.APIMinute = r.budget.Usage(time.Now())
	}
	return all, complete
}

// run writes the report when it has changed, until ctx ends. What cannot be written now
// is written later.
func (r *reporter) run(ctx context.Context, term Committer) {
	var last *inventory.Report
	var written time.Time
	began, again := time.Now(), time.NewTimer(completeWithin)
	defer again.Stop()
	backoff := inventory.Backoff{Min: reportInterval, Max: 5 * time.Second}
	for {
		isTimed := false
		select {
		case <-ctx.Done():
			return
		case <-r.change:
		case <-again.C:
			isTimed = true
		}
		report, complete := r.merged()
		if last == nil && !complete && time.Since(began) < completeWithin {
			continue
		}
		if last != nil {
			interval := intervalBetween(*last, report)
			wait := time.Until(written.Add(interval))
			if interval == usageInterval && !isTimed {
				wait = max(wait, inventory.UntilTick(inventory.WriteTick))
			}
			if interval == 0 || wait > 0 {
				if interval != 0 && interval != callsInterval { // calls alone wait for something more
					again.Reset(wait)
				}
				continue
			}
		}
		if _, err := term.Commit(ctx, inventory.Txn{Ops: []inventory.Op{inventory.Overwrite(r.keys, &report, 0)}}); err != nil {
			_ = backoff.Wait(ctx)
			again.Reset(0)
			continue
		}
		backoff.Reset()
		last, written = &report, time.Now()
	}
}

// intervalBetween is the least time between two reports, by what differs; zero is that
// nothing does.
func intervalBetween(last, next inventory.Report) time.Duration {
	used, uses := last.Usage, next.Usage
	last.Usage, next.Usage = inventory.Usage{}, inventory.Usage{}
	switch {
	case !reflect.DeepEqual(last, next):
		return reportInterval
	case withoutCalls(used) != withoutCalls(uses):
		return usageInterval
	case used != uses:
		return callsInterval
	}
	return 0
}

func withoutCalls(u inventory.Usage) inventory.Usage {
	return inventory.Usage{Droplets: u.Droplets, CostHourly: u.CostHourly, Unpriced: u.Unpriced, Creates: u.Creates}
}
