package node

import (
	"context"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// auditTimeout bounds one audit of the node's own HAProxy.
	auditTimeout = 20 * time.Second
	// maxDifferences bounds what one audit of a node reports.
	maxDifferences = 50
)

// audit is what came of the last audit that was asked for.
type audit struct {
	id          string
	differences []inventory.Difference
}

// audit compares this node's HAProxy with what it was left with and with the inventory,
// and reports what differs.
func (r *Requests) audit(ctx context.Context, id string) {
	ctx, cancel := context.WithTimeout(ctx, auditTimeout)
	defer cancel()
	result := audit{id: id}
	add := func(kind inventory.EventType, subject, message string) {
		if len(result.differences) < maxDifferences {
			d := inventory.Difference{Kind: kind, Subject: subject, Node: r.o.Node, Message: message}
			result.differences = append(result.differences, d)
		}
	}
	drift, err := r.o.HAProxy.Audit(ctx)
	if err != nil {
		add(condition.HAProxySilent, r.o.Node, err.Error())
	}
	for _, d := range drift {
		add(condition.HAProxyDrift, d.Subject, d.Message+"; fixed")
	}
	// What was being applied when the audit began is no difference.
	want := int64(r.o.Mirror.State().Inventory)
	status, err := r.o.HAProxy.Wait(ctx, func(s haproxy.Status) bool { return s.Applied >= want || s.Error != "" })
	if err != nil || status.Error != "" {
		add(condition.HAProxyBehind, r.o.Node, "it is out of sync with the inventory: "+status.Error)
	}
	for _, c := range r.o.Reporter.Conditions(SourceScaleInGuard) {
		add(condition.HAProxyHeld, c.Pool, c.Message)
	}
	for _, c := range r.o.Reporter.Conditions(SourceRoutes) {
		add(inventory.EventRouteLost, c.Pool, c.Message)
	}
	r.o.Reporter.set(func(f *facts) { f.audit = result })
}
