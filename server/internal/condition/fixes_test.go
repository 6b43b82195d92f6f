package condition

import (
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// pagedFixKey returns the key of the fix that an incident for a condition of pool shop would have.
func pagedFixKey(t *testing.T, st *inventory.State, kind inventory.EventType, active ...inventory.Condition) string {
	t.Helper()
	all := ForIncidents(st, active, time.Now())
	i := slices.IndexFunc(all, func(c inventory.Condition) bool { return c.Type == kind && c.Pool == "shop" })
	if i < 0 {
		t.Fatalf("got the problems %+v, want %s among them", all, kind)
	}
	if all[i].FixKey == "" {
		t.Fatalf("got %+v, want a key for its fix", all[i])
	}
	return all[i].FixKey
}

func TestOutageHasTheFixKeyOfItsCause(t *testing.T) {
	st := newGroup()
	outage := inventory.Condition{Key: "errors", Type: inventory.EventPoolErrors, Pool: "shop", Fix: "see the log"}
	limited := inventory.Condition{Key: "limited", Type: condition.AutoscalerLimited, Pool: "shop", Fix: "raise max"}
	ofLimit := pagedFixKey(t, st, limited.Type, limited)

	if got := pagedFixKey(t, st, outage.Type, outage, limited); got != ofLimit {
		t.Errorf("at the limit: got the key %q, want %q", got, ofLimit)
	}
	if got := pagedFixKey(t, st, outage.Type, outage); got == ofLimit {
		t.Errorf("below the limit: got the key %q, want another than the limit's", got)
	}
}

func TestEachRejectedFieldHasItsOwnFixKey(t *testing.T) {
	st := newGroup()
	backoff := inventory.Condition{Type: inventory.EventPoolBackoff, Pool: "shop", Fix: "change it"}
	st.Pools.Get("shop").RefusedField = "template.image"
	ofImage := remedyOf(st, backoff).key

	st.Pools.Get("shop").RefusedField = inventory.TokenField
	if got := remedyOf(st, backoff).key; got == ofImage {
		t.Errorf("got the key %q for the token, want another than the image's", got)
	}
}

func TestLatestFailureDecidesTheFix(t *testing.T) {
	for name, test := range map[string]struct {
		reason, field string
		boot          *inventory.BootFailure
		want          bool
	}{
		"a container, in other words": {reason: "it failed", boot: &inventory.BootFailure{Message: "it exited"}, want: true},
		"a later create":              {reason: "it exited", boot: &inventory.BootFailure{Message: "it exited", IsSuperseded: true}},
		"a later create, retried":     {boot: &inventory.BootFailure{Message: "it exited", IsSuperseded: true}, want: true},
		"an older version's create":   {reason: "no image", field: "template.image", boot: &inventory.BootFailure{Message: "it exited"}},
		"only a create":               {reason: "no room"},
	} {
		st := newGroup()
		p := st.Pools.Get("shop")
		p.Reason = test.reason
		p.RefusedField = test.field
		p.BootFailure = test.boot
		if got := failsToStart(st, p); got != test.want {
			t.Errorf("%s: got a failure to start: %t, want %t", name, got, test.want)
		}
	}
}
