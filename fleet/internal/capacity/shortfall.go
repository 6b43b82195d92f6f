package capacity

import "github.com/doproxy/doproxy/fleet/internal/draft"

// shortfall has the counts that determine how many droplets a pool lacks.
type shortfall struct {
	desired  int // the size that the pool needs now
	surge    int // how many more it may have for replacements and trials
	staying  int // the droplets that count toward its size
	stranded int // the staying ones in a failed region, which need a substitute
	stopping int // old workers, which must exit before their replacements start

	// surplusAbove is the size above which a droplet is surplus.
	surplusAbove int
	// resize is set while a release that also changes the pool's size is rolled out.
	resize *resize
}

// resize limits the droplets of a new template to the size that was requested with it.
type resize struct {
	desired int // the new size
	updated int // the droplets that have the new template
}

// measureShortfall counts a pool's droplets against the demand.
func (demand Demand) measureShortfall(p *draft.Pool) shortfall {
	s := shortfall{
		desired:      demand.target.Desired(p),
		staying:      p.Count().Staying,
		stranded:     countStranded(p),
		stopping:     countStopping(p),
		surplusAbove: demand.surplusAbove(p),
	}
	if !p.Permit().StopsSurge {
		s.surge = demand.surgeHeadroom(p)
	}
	if demand.target.ResizeFrom > 0 && p.Fallback() == nil {
		updated := p.CountLatest(func(m *draft.Droplet) bool { return !m.IsBeingReplaced() })
		s.resize = &resize{desired: p.Record().Desired, updated: updated}
	}
	return s
}

// missing returns how many droplets to add.
func (s shortfall) missing() int {
	needed := s.desired + s.surge + s.stranded
	n := needed - s.staying - s.stopping
	if s.resize != nil {
		n = min(n, s.resize.desired+s.stranded-s.resize.updated)
	}
	return max(0, n)
}

// reusable returns how many of the missing droplets may be draining ones that return to service. One that returned to take a canary's
// place would be surplus again immediately.
func (s shortfall) reusable() int {
	belowSurplus := s.surplusAbove + s.stranded - s.staying
	return max(0, min(s.missing(), belowSurplus))
}
