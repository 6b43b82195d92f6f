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
	want := gr.demand.target.Desired(p.Pool) + countStranded(p.Pool) - p.Count().Staying - countStopping(p.Pool)
	if !p.Permit().StopsSurge {
		want += gr.demand.surgeHeadroom(p.Pool)
	}
	if gr.demand.target.ResizeFrom > 0 && p.Fallback() == nil { // only the new size applies to the new template
		want = min(want, p.Record().Desired+countStranded(p.Pool)-p.CountLatest(func(m *draft.Droplet) bool { return !m.IsBeingReplaced() }))
	}
	if want > 0 {
		// A droplet that returned to take a canary's place would be surplus again immediately.
		want -= reuseDraining(p, min(want, gr.demand.surplusAbove(p.Pool)+countStranded(p.Pool)-p.Count().Staying))
	}
	if want <= 0 || len(restorable(p.Pool, gr.demand.target)) > 0 {
		return
	}
	c, pool := p.Count(), p.Record()
	if delay := createDelay(p.Pool); delay != createNow {
		gr.awaitCreates(pool, delay)
		return
	}
	room := gr.demand.nameHeadroom(p.Pool, gr.usage, c)
	if gr.isRecreating {
		room.n += gr.demand.vacated(p.Pool)
	}
	gr.addBlocked(want-room.n, room)
	gr.reserveNames(min(want, room.n))
}

// reserveNames adds up to n Requested records.
func (gr *grower) reserveNames(n int) {
	p := gr.pool
	n = min(n, draft.MaxWrites-p.TransactionSize())
	if n <= 0 {
		return
	}
	generation, isOpen := gr.nextGeneration()
	if !isOpen {
		return
	}
	if _, isSet := gr.chooseVariant(&inventory.Droplet{Generation: generation}); !isSet {
		gr.blocked.forVariant += n
		return
	}
	pool := p.EditPool()
	for ; n > 0; n-- {
		if generation, isOpen = gr.nextGeneration(); !isOpen {
			return
		}
		name := inventory.DropletName(pool.HostnamePrefix, pool.NextOrdinal)
		pool.NextOrdinal++
		if isNameTaken(gr.view, name) {
			n++
			continue
		}
		d := &inventory.Droplet{
			Name: name, Pool: pool.Name, Phase: inventory.Requested, Since: gr.view.Now, Generation: generation,
			Created: gr.view.Now, Cause: pool.Cause,
		}
		if _, isSet := gr.chooseVariant(d); !isSet {
			pool.NextOrdinal--
			gr.blocked.forVariant += n
			return
		}
		pool.Creates = addCreate(pool.Creates, gr.view.Now, gr.view.Now)
		gr.usage.addCreates(1, gr.view.Now.Add(observe.CreateWindow))
		isOfRollout := p.IsCanary(d) || p.BootsEarly(d)
		if c := gr.nextReplaced(p.Fallback() != nil && generation == p.Fallback().Number); c != nil {
			linkReplacement(p.Pool, d, c)
			isOfRollout = isOfRollout || c.Reason == inventory.ReasonOutdated
		} else if isSubstituting(p.Pool, gr.demand.target) {
			d.Cause = &inventory.Cause{Identity: inventory.CauseHealing}
		}
		message := describePlacement(d)
		if isOfRollout {
			cause, text := rollout.Cause(p.Pool)
			d.Cause, message = cause, strings.TrimPrefix(message+", "+text, ", ")
		}
		d.HasRamp = d.Replaces != "" || isOfRollout // other droplets are needed immediately
		p.SetEvent(p.AddQueued(d), condition.DropletRequested, message)
	}
}

func isNameTaken(view *observe.View, name string) bool {
	return view.State.Droplets.Get(name) != nil || view.List.FindName(name) != nil
}

// requestCreates plans the create calls for queued droplets and records their intent. After failures it sends one small call at a time.
func (gr *grower) requestCreates() {
	p := gr.pool
	pool := p.Record()
	var waiting []*draft.Droplet
	isRetry := pool.Failures > 0 && p.IsBackoffPoolWide()
	for _, m := range p.Droplets() {
		if m.State() != observe.Queued || !m.IsStaying() || m.Phase != inventory.Requested {
			continue
		}
		if generation, _ := p.GenerationOf(m.Droplet); !isInBackoff(p.Pool, generation) {
			waiting = append(waiting, m)
			isRetry = isRetry || pool.IsFailing(generation)
		}
	}
	if len(waiting) == 0 {
		return
	}
	if delay := createDelay(p.Pool); delay != createNow {
		gr.awaitCreates(pool, delay)
		return
	}
	if gr.blocked.byAccount = gr.usage.kept > 0 && slices.ContainsFunc(waiting, isRejectedByAccount); gr.blocked.byAccount {
		return
	}
	slots, size := gr.view.Settings.CreateParallel, cloud.MaxCreate
	if isRetry { // the account's droplet limit rejects a whole call, even if part of it fits
		slots, size = 1, max(1, cloud.MaxCreate>>min(pool.Failures, 8))
	}
	slots -= gr.view.CreateCalls(pool.Name)
	waiting = gr.limitRepeatedCreates(waiting)
	room := gr.demand.dropletHeadroom(p.Pool, gr.usage, p.Count())
	gr.addBlocked(len(waiting)-room.n, room)
	defer gr.demand.reserveQueued(p.Pool, gr.usage, waiting)
	n := min(len(waiting), slots*size, room.n)
	if n <= 0 {
		return
	}
	n = min(n, size*gr.calls.Reserve(cloud.Create, (n+size-1)/size, "creates"))
	sortWaiting(waiting)
	ready, template := gr.ofOneVariant(waiting[:n])
	for batch := range slices.Chunk(ready, size) {
		c := observe.Create{Pool: pool.Name, Asked: gr.view.Now, Template: template}
		for _, m := range batch {
			countPreviousCreate(p, gr.usage, m)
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

// reserveQueued reserves headroom for droplets that only wait for a free call, so that no later pool takes it.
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
	notes.AddCondition("partial "+pool.Name, condition.FleetHeld, pool.Name, "", fmt.Sprintf(
		"pool %s: DigitalOcean's droplet list is incomplete and "+
			"may omit unrecorded droplets: creates are suspended until it is complete, or this leader has waited %.0f minutes", pool.Name,
		observe.MaxListWait.Minutes()))
}
