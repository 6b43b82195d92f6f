package audit

import (
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// cutFix is what a person does about a trail that is not complete.
const cutFix = "on that node, run `doproxy audit verify` for details and `doproxy audit acknowledge` to clear this condition"

// metrics are those of a trail.
type metrics struct {
	written, missed, syslogMissed prometheus.Counter
	failing                       prometheus.Gauge
}

func newMetrics(r prometheus.Registerer) metrics {
	m := metrics{
		written: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "doproxy_audit_entries_total", Help: "Audit log entries written by this agent.",
		}),
		missed: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "doproxy_audit_missed_total", Help: "Audit log entries dropped because the disk was not writable for too long.",
		}),
		syslogMissed: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "doproxy_audit_syslog_missed_total", Help: "Audit log entries that could not be sent to syslog.",
		}),
		failing: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "doproxy_audit_failing", Help: "1 while the audit log cannot be written.",
		}),
	}
	if r != nil {
		r.MustRegister(m.written, m.missed, m.syslogMissed, m.failing)
	}
	return m
}

// status is what is wrong with a trail.
type status struct {
	node    string
	report  func(...inventory.Condition) // may be nil
	metrics *metrics

	mu      sync.Mutex
	failure *inventory.Condition
	cut     *inventory.Condition
}

// setFailure takes how the last write went.
func (s *status) setFailure(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == nil && s.failure != nil:
		s.failure = nil
		s.metrics.failing.Set(0)
	case err != nil && s.failure == nil:
		s.failure = &inventory.Condition{
			Key: string(condition.AuditFailing), Type: condition.AuditFailing, Node: s.node, Since: timing.StampNow(),
			Message: "the audit log cannot be written; recent entries are buffered in memory: " + err.Error(),
			Fix:     "free disk space on the node, or check why the disk is not writable",
		}
		s.metrics.failing.Set(1)
	default:
		return
	}
	s.reportAll()
}

// setCut takes what the files lack. It stands until somebody acknowledges it, or the agent ends; the files say so for longer.
func (s *status) setCut(message string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cut = &inventory.Condition{
		Key: string(condition.AuditCut), Type: condition.AuditCut, Node: s.node, Since: timing.StampNow(), Message: message, Fix: cutFix,
	}
	s.reportAll()
}

// Acknowledge ends the condition that the trail is not complete, and returns what it said; empty if none stands. The files go
// on saying so.
func (t *Trail) Acknowledge() string {
	s := &t.status
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cut == nil {
		return ""
	}
	message := s.cut.Message
	s.cut = nil
	s.reportAll()
	return message
}

func (s *status) reportAll() {
	var all []inventory.Condition
	for _, c := range slices.DeleteFunc([]*inventory.Condition{s.cut, s.failure}, func(c *inventory.Condition) bool { return c == nil }) {
		all = append(all, *c)
	}
	if s.report != nil {
		s.report(all...)
	}
}

// cut reports that somebody has meddled with the files.
func (t *Trail) cut(message string) {
	t.o.Logger.Error("the audit log is incomplete", "reason", message)
	t.o.Journal.Record(inventory.Event{Type: condition.AuditCut, Node: t.o.Node, Message: message, Fix: cutFix})
	t.status.setCut(message)
}
