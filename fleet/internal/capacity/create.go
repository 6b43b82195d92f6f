package capacity

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/internal/rollout"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// creationDelay is the reason why a pool cannot create droplets now.
type creationDelay uint8

const (
	createNow creationDelay = iota
	// createSuspended: the pool is paused or stopped, or this term has no credible list yet.
	createSuspended
	createThrottled
	createAfterCompleteList
	// createAfterRestore: the list may omit droplets that a restored or rebuilt store lacks, so no name is certainly free.
	createAfterRestore
	createAfterFailure
	// createAfterBalancer: the account is full, and a missing load balancer gets its next free slot.
	createAfterBalancer
)

// createDelay returns what delays all creates of a pool. isInBackoff covers single generations.
func createDelay(p *draft.Pool) creationDelay {
	pool := p.Record()
	isOfPool := p.IsBackoffPoolWide()
	switch {
	case p.View.IsPaused(pool.Name), isOfPool && !pool.Stopped.IsZero(), p.View.ListTrust == observe.ListSuspect, !p.View.HasList():
		return createSuspended
	case p.View.IsThrottled():
		return createThrottled
	case p.View.AwaitsCompleteList(pool):
		return createAfterCompleteList
	case p.View.IsRestoreRecent(pool), p.View.MayOmitLostCreates():
		return createAfterRestore
	case p.View.State.Machines.ClaimsSlot(p.View.Now):
		return createAfterBalancer
	case isOfPool && p.View.Now.Before(pool.RetryAt):
		return createAfterFailure
	}
	return createNow
}

// awaitCreates schedules a plan for the end of a delay.
func (gr *grower) awaitCreates(pool *inventory.Pool, delay creationDelay) {
	switch delay {
	case createThrottled:
		gr.calls.ReportThrottled()
	case createAfterCompleteList:
		reportPartialList(gr.view, gr.notes, pool)
	case createAfterRestore:
		gr.notes.AwaitList(timing.Later(gr.view.RestoredAt(pool), gr.view.Term))
	case createAfterFailure:
		gr.notes.WakeAt(pool.RetryAt)
	case createAfterBalancer:
		gr.notes.WakeAt(gr.view.State.Machines.SlotClaim)
		gr.notes.AddCondition("account "+pool.Name, condition.LimitAccount, pool.Name, "", "pool "+pool.Name+
			": the account has reached its droplet limit, and a missing load balancer gets the next free slot",
		).Fix = "request a higher limit from DigitalOcean, or delete other droplets"
	}
}

// addMissing fills a shortfall, first by reusing draining droplets and then by reserving new names within the limits.
func (gr *grower) addMissing() {
	p := gr.pool
	lack := gr.demand.measureShortfall(p.Pool)
	missing := lack.missing()
	if missing == 0 {
		return
	}

	missing -= reuseDraining(p, lack.reusable())
	if missing == 0 || len(restorable(p.Pool, gr.demand.target)) > 0 {
		return
	}
	if delay := createDelay(p.Pool); delay != createNow {
		gr.awaitCreates(p.Record(), delay)
		return
	}

	room := gr.demand.nameHeadroom(p.Pool, gr.usage, p.Count())
	if gr.isRecreating {
		room.n += gr.demand.vacated(p.Pool)
	}
	gr.addBlocked(missing-room.n, room)
	gr.reserveNames(min(missing, room.n))
}

// reserveNames adds up to n Requested records.
func (gr *grower) reserveNames(n int) {
	for n = min(n, draft.MaxWrites-gr.pool.TransactionSize()); n > 0; n-- {
		generation, isOpen := gr.nextGeneration()
		if !isOpen {
			return
		}

		d := &inventory.Droplet{Generation: generation}
		if _, isSet := gr.chooseVariant(d); !isSet {
			gr.blocked.forVariant += n
			return
		}
		gr.addRequested(d)
	}
}

// addRequested names a new droplet that has its generation and variant, and queues its create.
func (gr *grower) addRequested(d *inventory.Droplet) {
	p, now := gr.pool, gr.view.Now
	pool := p.EditPool()
	d.Name = takeName(gr.view, pool)
	d.Pool = pool.Name
	d.Phase = inventory.Requested
	d.Since = now
	d.Created = now
	d.Cause = pool.Cause

	pool.Creates = addCreate(pool.Creates, now, now)
	gr.usage.addCreates(1, now.Add(observe.CreateWindow))

	isOfRollout := p.IsCanary(d) || p.BootsEarly(d)
	isFallback := p.Fallback() != nil && d.Generation == p.Fallback().Number
	if replaced := gr.nextReplaced(isFallback); replaced != nil {
		linkReplacement(p.Pool, d, replaced)
		isOfRollout = isOfRollout || replaced.Reason == inventory.ReasonOutdated
	} else if isSubstituting(p.Pool, gr.demand.target) {
		d.Cause = &inventory.Cause{Identity: inventory.CauseHealing}
	}
	d.HasRamp = d.Replaces != "" || isOfRollout // other droplets are needed immediately

	message := describePlacement(d)
	if isOfRollout {
		cause, text := rollout.Cause(p.Pool)
		d.Cause = cause
		message = strings.TrimPrefix(message+", "+text, ", ")
	}
	p.SetEvent(p.AddQueued(d), condition.DropletRequested, message)
}

// takeName returns a pool's next free droplet name, and advances its ordinal past it.
func takeName(view *observe.View, pool *inventory.Pool) string {
	for {
		name := inventory.DropletName(pool.HostnamePrefix, pool.NextOrdinal)
		pool.NextOrdinal++
		if !isNameTaken(view, name) {
			return name
		}
	}
}

func isNameTaken(view *observe.View, name string) bool {
	return view.State.Droplets.Get(name) != nil || view.List.FindName(name) != nil
}

// requestCreates plans the create calls for queued droplets and records their intent.
func (gr *grower) requestCreates() {
	p := gr.pool
	queued := queuedDroplets(p.Pool)
	if len(queued) == 0 {
		return
	}
	waiting := slices.DeleteFunc(slices.Clone(queued), gr.awaitRetry)
	if delay := createDelay(p.Pool); delay != createNow {
		gr.awaitCreates(p.Record(), delay)
		return
	}
	gr.blocked.byAccount = gr.usage.kept > 0 && slices.ContainsFunc(waiting, isRejectedByAccount)
	if gr.blocked.byAccount {
		return
	}

	freeCalls, size := createPace(p.Pool, waiting)
	room := gr.demand.dropletHeadroom(p.Pool, gr.usage, p.Count())
	gr.addBlocked(len(waiting)-room.n, room)

	if n := min(len(waiting), freeCalls*size, room.n); n > 0 {
		budgetedCalls := gr.calls.Reserve(cloud.Create, (n+size-1)/size, "creates")
		sortWaiting(waiting)
		gr.addCreateCalls(waiting[:min(n, budgetedCalls*size)], size)
	}
	gr.demand.reserveQueued(p.Pool, gr.usage, queued)
}

// queuedDroplets returns the droplets that wait for a create call, except those of a generation in backoff.
func queuedDroplets(p *draft.Pool) (waiting []*draft.Droplet) {
	for _, m := range p.Droplets() {
		if m.State() != observe.Queued || !m.IsStaying() || m.Phase != inventory.Requested {
			continue
		}
		if generation, _ := p.GenerationOf(m.Droplet); !isInBackoff(p, generation) {
			waiting = append(waiting, m)
		}
	}
	return waiting
}

// createPace returns how many more create calls a pool may send now, and how many droplets each may have. After failures it sends one
// small call at a time, because the account's droplet limit rejects a whole call even if part of it fits.
func createPace(p *draft.Pool, waiting []*draft.Droplet) (freeCalls, size int) {
	pool := p.Record()
	inFlight := p.View.CreateCalls(pool.Name)
	hasPoolFailed := pool.Failures > 0 && p.IsBackoffPoolWide()
	hasGenerationFailed := slices.ContainsFunc(waiting, func(m *draft.Droplet) bool {
		generation, _ := p.GenerationOf(m.Droplet)
		return pool.IsFailing(generation)
	})

	if hasPoolFailed || hasGenerationFailed {
		return 1 - inFlight, max(1, cloud.MaxCreate>>min(pool.Failures, 8))
	}
	return p.View.Settings.CreateParallel - inFlight, cloud.MaxCreate
}

// addCreateCalls plans calls of up to size droplets, for those waiting ones that share a variant.
func (gr *grower) addCreateCalls(waiting []*draft.Droplet, size int) {
	p := gr.pool
	ready, template := gr.ofOneVariant(waiting)
	for batch := range slices.Chunk(ready, size) {
		c := observe.Create{Pool: p.Name(), Asked: gr.view.Now, Template: template}
		c.Generation = batch[0].Generation
		c.TemplateHash = batch[0].TemplateHash
		for _, m := range batch {
			p.MarkCreating(m)
			gr.usage.addDroplet(gr.view, m.Droplet)
			c.Names = append(c.Names, m.Name)
		}
		p.AddCreate(c)
	}
}

// sortWaiting sorts by age, with the droplets of the pool's transaction last. At most one call then mixes both kinds and has to fit
// into that transaction.
func sortWaiting(waiting []*draft.Droplet) {
	rank := func(m *draft.Droplet) int {
		if m.IsWithPool() {
			return 1
		}
		return 0
	}
	slices.SortFunc(waiting, func(a, b *draft.Droplet) int { return cmp.Or(rank(a)-rank(b), draft.NewestFirst(b.Droplet, a.Droplet)) })
}

// reserveQueued reserves headroom for droplets that only wait for a free call or a retry, so that no later pool takes it.
func (demand Demand) reserveQueued(p *draft.Pool, usage *Usage, waiting []*draft.Droplet) {
	room := demand.dropletHeadroom(p, usage, p.Count()).n
	for _, m := range waiting {
		if room > 0 && m.State() == observe.Queued {
			room--
			price, _ := p.View.Price(m.Size)
			usage.queued++
			usage.queuedCost += price
		}
	}
}

// reportPartialList reports that a pool waits for a complete list.
func reportPartialList(view *observe.View, notes *draft.Notes, pool *inventory.Pool) {
	notes.AwaitList(timing.Later(view.RestoredAt(pool), view.Term))
	notes.AddPoolCondition("partial "+pool.Name, condition.FleetHeld, pool.Name, fmt.Sprintf(
		"DigitalOcean's droplet list is incomplete and may omit unrecorded droplets: "+
			"creates are suspended until it is complete, or this leader has waited %.0f minutes", observe.MaxListWait.Minutes()))
}
