package edit

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
)

// checkKind rejects a switch between servers, workers and members, and addresses that the backend must not use.
// p is nil for a new pool.
func (w *PoolRequest) checkKind(st *inventory.State, p *inventory.Pool) error {
	m := w.Spec.Members
	if p != nil && (p.Members == nil) != (m == nil) {
		return api.Invalid(w.Prefix+"members", nil, "cannot be added to or removed from an existing pool: create a second pool, and move the "+
			"traffic with backend.split or backend.hosts")
	}
	// A pool that was rebuilt from tags has no application yet.
	if p != nil && p.Worker != w.Spec.Worker && (p.Template.Container != nil || p.Template.UserDataSize() > 0) {
		return api.Invalid(w.Prefix+"worker", w.Spec.Worker, "cannot be changed after the pool is created: keep it, or create another pool")
	}
	if m == nil {
		return nil
	}
	var v api.Violations
	interim := w.interimBackend(st, p)
	for i, text := range m.Addresses {
		field := fmt.Sprintf("%smembers.addresses[%d]", w.Prefix, i)
		if a := inventory.ParseMemberAddress(text); a.IsValid() {
			problem := st.MemberProblem(&w.Spec.Backend, a.Addr(), a.Port())
			if problem == "" && st.MemberProblem(&interim, a.Addr(), a.Port()) != "" {
				problem = "is a public address, and would get plaintext while backend.tls is staged: apply backend.tls first, or use --at-once"
			}
			v.Check(problem == "", field, text, problem)
			continue
		}
		for _, d := range st.PoolServers(w.Spec.Name) {
			if u := d.Upstream; u != nil && u.Entry() == text && !u.IsRemoved {
				problem := st.MemberProblem(&w.Spec.Backend, u.Address, u.Port)
				v.Check(problem == "", field, text, fmt.Sprintf("resolves to %s, which %s", u.Address, problem))
			}
		}
	}
	return v.Err()
}

// interimBackend returns the requested backend without TLS if only one node gets that at first. Members are not staged with it.
func (w *PoolRequest) interimBackend(st *inventory.State, p *inventory.Pool) inventory.Backend {
	b := w.Spec.Backend
	if p == nil || w.AtOnce || p.AwaitsSpec() {
		return b
	}
	next := *p
	next.Backend = b
	if staged := inventory.StageBackend(st, &next, time.Time{}); staged != nil && !staged.Former.PlaintextOverInternet {
		b.TLS = staged.Former.TLS
	}
	return b
}
