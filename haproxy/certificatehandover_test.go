package haproxy_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
)

// listRecorder records the certificate list that the newest worker has started with.
type listRecorder struct {
	haproxy.Process

	file string
	list atomic.Value
}

func (p *listRecorder) Reload(ctx context.Context) error {
	list, err := os.ReadFile(p.file)
	if err != nil {
		return err
	}
	p.list.Store(string(list))
	return p.Process.Reload(ctx)
}

func (r *securedRig) startRecordingLists() *listRecorder {
	r.t.Helper()
	managed, err := haproxy.NewManaged(r.managed)
	if err != nil {
		r.t.Fatal(err)
	}
	p := &listRecorder{Process: managed, file: r.cfg.File + ".https/list"}
	p.list.Store("")
	r.startWith(p)
	return p
}

// TestRemovedFileLeavesNoGap: the worker that starts without a file has the cluster's certificate from its first handshake.
func TestRemovedFileLeavesNoGap(t *testing.T) {
	t.Parallel()
	const www, wildcard = "www.example.com", "*.example.com"
	for name, test := range map[string]struct {
		file, managed  string
		removesSetting bool
	}{
		"same name":       {www, www, false},
		"wildcard file":   {wildcard, www, false},
		"excluded name":   {www, wildcard, false},
		"setting removed": {www, www, true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newSecuredRig(t)
			own, managed := r.issueRSA(test.file, time.Now().Add(time.Hour)), r.issue(test.managed)
			file := r.put("own/site.pem", own.Content)
			r.put("own/kept.pem", r.issue("kept.test").Content)
			plain := r.cfg.Binds
			r.cfg.Binds = append(r.cfg.Binds, haproxy.Bind{Address: r.secure, Certificate: filepath.Dir(file)})
			p := r.startRecordingLists()
			r.apply()
			all := []*haproxy.Certificate{managed, r.issue("kept.test")}
			r.certify(all...)
			r.awaitCertificate(www, own)

			if test.removesSetting {
				r.stop()
				r.cfg.Binds = plain
				p = r.startRecordingLists()
				r.beginCertify(all...)
				r.push()
			} else if err := os.Remove(file); err != nil {
				t.Fatal(err)
			}
			r.wait("a reload", func(s haproxy.Status) bool { return s.Reloads > 0 })
			r.awaitCertificate(www, managed)

			list, _ := p.list.Load().(string)
			if !strings.Contains(list, " "+test.managed+"\n") {
				t.Errorf("got the list %q at the reload, want %s without exclusions", list, test.managed)
			}
			if got := strings.Contains(list, "kept.test"); got != test.removesSetting {
				t.Errorf("the other file's name is listed: got %v, want %v", got, test.removesSetting)
			}
		})
	}
}
