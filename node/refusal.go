package node

import (
	"fmt"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// SetStatus takes a change of HAProxy's status, and records an event when HAProxy
// begins or ceases to refuse a configuration. It is called by one goroutine at a time.
func (r *Reporter) SetStatus(s haproxy.Status) {
	r.reportBusyPorts(s.BusyPorts)
	r.reportCapacity(s)
	before := r.Conditions(SourceHAProxy)
	now := refusal(r.o.Self.Name, s)
	chains := incompleteChains(r.o.Self.Name, s)
	r.set(func(f *facts) {
		f.status, f.conditions[SourceHAProxy], f.conditions[sourceCertificateFiles] = s, now, chains
	})
	switch {
	case len(now) > 0 && (len(before) == 0 || before[0].Message != now[0].Message):
		r.o.Journal.Record(inventory.Event{Type: now[0].Type, Node: now[0].Node, Message: now[0].Message, Fix: now[0].Fix})
	case len(now) == 0 && len(before) > 0 && s.State == haproxy.Running:
		r.o.Journal.Record(inventory.Event{
			Type: condition.HAProxyAccepted, Node: r.o.Self.Name, Message: "HAProxy runs the desired configuration again",
		})
	}
}

// loadError returns why HAProxy does not load changes. The cluster neither waits for such a node nor stages changes on it.
func loadError(s haproxy.Status) string {
	if s.IsCertificateStale {
		return ""
	}
	return s.Error
}

// refusal returns the condition of a node whose HAProxy serves and has not taken the
// last change; none for any other.
func refusal(node string, s haproxy.Status) []inventory.Condition {
	if s.State != haproxy.Running || s.Error == "" {
		return nil
	}
	c := inventory.Condition{
		Key: string(condition.HAProxyRefused), Type: condition.HAProxyRefused, Node: node, Since: timing.Stamp(s.ErrorAt),
		Message: fmt.Sprintf("HAProxy on %s keeps its previous configuration because the new one failed to load: %s", node, s.Error),
		Fix: "fix the template or certificate named in the error, then run `doproxy reload --all`; test a template with `doproxy generate " +
			"--template FILE`",
	}
	if s.IsCertificateStale {
		c.Message = fmt.Sprintf("HAProxy on %s cannot use a certificate file: %s", node, s.Error)
		c.Fix = "correct or replace the file, then run `doproxy reload --all`"
	}
	if s.RejectedItems != "" {
		c.Message = fmt.Sprintf("HAProxy on %s has loaded all changes except those of %s", node, s.Error)
		c.Fix = "if other nodes have loaded it, check this node's disk and files; otherwise correct that setting with `doproxy apply`; " +
			"until then its last accepted version serves, and its new protected routes are closed"
	}
	if s.DiskFix != "" {
		c.Message = fmt.Sprintf("HAProxy on %s keeps its previous configuration because the new one cannot be written: %s", node, s.Error)
		c.Fix = s.DiskFix
	}
	return []inventory.Condition{c}
}
