package simulation

import (
	"math/rand/v2"
	"slices"
)

// kind is a kind of event. draw returns one in words, and what it does; nil if it is not possible now.
type kind struct {
	weight int
	draw   func(w *world) (string, func())
}

// occasional are the kinds that a history may lack.
var occasional = slices.Concat(limits, balancerFaults, linkFaults, cloudFaults, untruths, rollouts, restores, lateWrites, comebacks)

// drawKinds returns the kinds of events of one history. Most histories have only some, and these more often: a fault of doproxy
// that takes two rare events shows sooner where few others come between (Groce and others, "Swarm Testing", 2012).
func drawKinds(random *rand.Rand) []kind {
	kinds := slices.Concat(requests, loads)
	rarity := []int{1, 3, 8}[random.IntN(3)]
	for _, k := range occasional {
		if random.IntN(rarity) == 0 {
			kinds = append(kinds, kind{k.weight * rarity, k.draw})
		}
	}
	return kinds
}

// maxDraws is how often a step draws a kind before it concludes that none is possible.
const maxDraws = 50

// happen runs one event that is possible now, if there is one.
func (w *world) happen(s step) {
	total := 0
	for _, k := range s.kinds {
		total += k.weight
	}
	for range maxDraws {
		n := w.random.IntN(total)
		i := slices.IndexFunc(s.kinds, func(k kind) bool { n -= k.weight; return n < 0 })
		if what, f := s.kinds[i].draw(w); f != nil {
			w.do("event "+s.id+": "+what, f)
			return
		}
	}
}
