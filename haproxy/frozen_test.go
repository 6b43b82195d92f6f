package haproxy_test

import (
	"testing"

	"github.com/doproxy/doproxy/haproxy"
)

// TestFrozenHAProxyHasFailed: the agent did not start this HAProxy, as under systemd. A state of "starting" would page nobody.
//
//test:tier full (slow)
func TestFrozenHAProxyHasFailed(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.start()
	r.apply()
	r.stop()
	r.startWith(haproxy.NewExternal(r.managed.MasterSocket, r.cfg.Global.AdminSocket))
	r.apply()

	master, worker := r.sync.Status().MasterPID, r.sync.Status().PID
	thaw := func() {
		resume(t, master)
		resume(t, worker)
	}
	defer thaw()
	stop(t, master)
	stop(t, worker)
	r.wait("the failure", func(s haproxy.Status) bool { return s.State == haproxy.Failed })
	thaw()
	r.wait("the recovery", func(s haproxy.Status) bool { return s.State == haproxy.Running })
}
