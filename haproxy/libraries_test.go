package haproxy_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
)

func TestReloadAfterOpenSSLIsReplaced(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	library := filepath.Join(r.dir, "libssl.so.3")
	install := func() { // as dpkg does
		built := time.Now().Add(-24 * time.Hour)
		for _, err := range []error{
			os.WriteFile(library+".dpkg-new", nil, 0o600), os.Chtimes(library+".dpkg-new", built, built), os.Rename(library+".dpkg-new", library),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	// HAProxy reports its uptime in whole seconds.
	outlastUptimeRounding := func() { time.Sleep(2 * time.Second) }
	wantReloads := func(when string, want int) {
		t.Helper()
		r.wait(when, func(s haproxy.Status) bool { return s.Reloads >= want })
		for range 3 {
			must(r.sync.Audit(t.Context()))
		}
		if got := r.sync.Status().Reloads; got != want {
			t.Errorf("%s: got %d reloads, want %d", when, got, want)
		}
	}

	install()
	outlastUptimeRounding()
	r.options.Libraries = []string{filepath.Join(r.dir, "libssl.so.*")}
	r.cfg.Backends[0].Servers = []haproxy.Server{newApp(t, "www-1").server(100)}
	r.start()
	r.apply()
	r.answers("www-1")
	wantReloads("before an upgrade", 0)

	stopLoad := r.load(2)
	outlastUptimeRounding()
	install()
	wantReloads("after an upgrade", 1)

	r.stop()
	outlastUptimeRounding()
	install()
	r.start()
	r.apply()
	wantReloads("after an upgrade while the agent was down", 1)
	if sent, failures := stopLoad(); sent == 0 || len(failures) > 0 {
		t.Errorf("got the failures %v in %d requests, want none", failures, sent)
	}
}
