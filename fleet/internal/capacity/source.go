package capacity

import "github.com/doproxy/doproxy/internal/model/release"

// nextGeneration is Demand.nextGeneration, for which a pool's source gets room first.
func (gr *grower) nextGeneration() (generation int64, isOpen bool) {
	p := gr.pool.Pool
	generation, isOpen = gr.demand.nextGeneration(p)
	isStable := p.Fallback() != nil && generation == p.Fallback().Number
	return generation, isOpen && (isStable || gr.leavesRoomForSource())
}

// leavesRoomForSource reports whether the pool's source can still create its droplets after this pool has created one more.
func (gr *grower) leavesRoomForSource() bool {
	p := gr.pool
	if p.Fallback() == nil && !p.Record().IsAwaiting() { // the pool needs the droplet, whatever becomes of the release
		return true
	}
	reserved := release.RoomForSource(gr.view.State, p.Record())
	if reserved == 0 {
		return true
	}
	var room headroom
	_, price, _ := leastPrice(p.Pool, gr.demand.target)
	room.n, _ = limitHeadroom(gr.view.Limits(), gr.usage.withQueued(), price)
	limitCreates(gr.view, gr.usage, &room)
	return room.n-p.Count().Queued > reserved
}
