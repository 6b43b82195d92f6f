package haproxy_test

import (
	"testing"

	"github.com/doproxy/doproxy/haproxy"
)

// TestFrozenWorkerHasFailed: the agent did not start this HAProxy, as under systemd. A state of "starting" would page nobody.
func TestFrozenWorkerHasFailed(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.start()
	r.apply()
	r.stop()
	r.start()
	r.apply()

	worker := r.sync.Status().PID
	stop(t, worker)
	defer resume(t, worker)
	r.wait("the failure", func(s haproxy.Status) bool { return s.State == haproxy.Failed })
	resume(t, worker)
	r.wait("the recovery", func(s haproxy.Status) bool { return s.State == haproxy.Running })
}
