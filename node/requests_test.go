package node

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

// unloadedHAProxy has nothing to reload, which is no error of its status.
type unloadedHAProxy struct{ appliedHAProxy }

func (unloadedHAProxy) Reload(context.Context) error                   { return errors.New("nothing to load") }
func (unloadedHAProxy) Audit(context.Context) ([]haproxy.Drift, error) { return nil, nil }

func TestFailedReloadIsReported(t *testing.T) {
	reporter := NewReporter(ReporterOptions{Self: Identity{Name: "lb-1"}, Now: time.Now})
	r := NewRequests(RequestsOptions{Reporter: reporter, HAProxy: unloadedHAProxy{}, Logger: slog.New(slog.DiscardHandler), Now: time.Now})
	r.reload(t.Context(), "id")
	facts := reporter.current()
	if n := reporter.report(new(inventory.State), &facts, new(dropletReport)); n.Reloaded != "id" || n.ReloadError != "nothing to load" {
		t.Errorf("the report has the reload %q with the error %q", n.Reloaded, n.ReloadError)
	}
}

// A request that comes while the agent runs is meant for it, whatever the clocks of
// the two nodes say.
func TestRequestFilter(t *testing.T) {
	started := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	at := func(d time.Duration) string {
		return ulid.MustNew(ulid.Timestamp(started.Add(d)), ulid.DefaultEntropy()).String()
	}
	before, after, behind := at(-time.Minute), at(time.Minute), at(-3*time.Hour)
	for name, test := range map[string]struct {
		ids  []string
		want []bool
	}{
		"from before the start":          {[]string{before, before}, []bool{false, false}},
		"just after the start":           {[]string{after, after}, []bool{true, false}},
		"later":                          {[]string{"", after}, []bool{false, true}},
		"later, by a clock that is slow": {[]string{"", behind, behind}, []bool{false, true, false}},
		"a second one, by a slow clock":  {[]string{before, behind}, []bool{false, true}},
		"no id":                          {[]string{"", "x"}, []bool{false, false}},
	} {
		f := requestFilter{started: started}
		for i, id := range test.ids {
			if got := f.accept(id); got != test.want[i] {
				t.Errorf("%s: %d is accepted: %t", name, i, got)
			}
		}
	}
}
