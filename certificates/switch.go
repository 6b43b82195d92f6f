package certificates

import (
	"cmp"

	"github.com/doproxy/doproxy/inventory"
)

// observeDirectory notes the configured CA. After a change, no name waits for a call to the previous CA, or for its backoff.
func (f *Facts) observeDirectory(s *inventory.State, defaultDirectory string) {
	if s.Settings == nil || s.Settings.Ingress.HTTPS == nil {
		return
	}
	directory := cmp.Or(s.Settings.Ingress.HTTPS.Directory, defaultDirectory)
	if directory == f.directory {
		return
	}

	f.directory = directory
	f.firstDirectory = cmp.Or(f.firstDirectory, directory)
	f.switches++
	for _, n := range f.names {
		if n.step.asksCA() {
			n.attempts = attempts{}
		}
	}
}

// asksCA reports whether a step of a name is a call to its CA.
func (s Step) asksCA() bool {
	switch s {
	case StepOrder, StepProof, StepFinish, StepInquire:
		return true
	}
	return false
}

// forgetPreviousCA clears what a name's orders at another CA have left in its record. The certificate stays until its successor is issued.
func (p *planner) forgetPreviousCA(d *draft) {
	if d.was == nil || !p.usesCA() {
		return
	}
	c := &d.next
	previous := cmp.Or(c.OrderedFrom, p.f.firstDirectory, p.directory) // older versions do not record it
	if previous == p.directory || p.directory == "" {
		return
	}

	if c.Order != nil && c.Order.Directory != p.directory {
		c.Order = nil
	}
	c.OrderedFrom = p.directory
	c.Orders = nil
	c.ClearFailures()
	d.changed = true
}
