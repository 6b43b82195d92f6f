package launch

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/cloud/dosim"
)

func TestIPv6IsListedOnlyIfUsed(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	var body map[string]struct{ IP string }
	if err := json.Unmarshal(w.call(http.MethodPost, "reserved_ipv6", map[string]string{"region_slug": "nyc3"}), &body); err != nil {
		t.Fatal(err)
	}
	w.must("--dry-run", "--region", "nyc3", w.file("ingress: {reserved_ips: ['"+body["reserved_ipv6"].IP+"']}"))

	w.fault(dosim.Fault{Kind: dosim.FaultError, Path: "/v2/reserved_ipv6", Status: http.StatusForbidden})
	w.must("--yes", "--region", "nyc3", "--nodes", "1", w.file(""))
	w.must("--undo", "--yes")
}

func TestFailedReadsAreRetried(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	for _, path := range []string{"tags", "droplets", "firewalls", "reserved_ips", "sizes", "regions", "account", "account/keys"} {
		w.fault(dosim.Fault{Kind: dosim.FaultError, Method: http.MethodGet, Path: "/v2/" + path, Count: 1})
	}
	w.must("--yes", "--region", "nyc3", "--nodes", "1", w.file(""))

	w.fault(dosim.Fault{Kind: dosim.FaultError, Method: http.MethodGet, Path: "/v2/tags"})
	if _, got, _ := w.run(t.Context(), "--dry-run"); !strings.Contains(got, "status.digitalocean.com") {
		t.Errorf("a lasting failure: got %q, want a fix", got)
	}
}

func TestAddressThatNeedsASecondDelete(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	before := w.account()
	w.must("--yes", "--region", "nyc3", "--nodes", "1", w.file(""))
	w.times.settle = time.Minute
	w.fault(dosim.Fault{Kind: dosim.FaultForeign, Method: http.MethodDelete, Path: "/v2/reserved_ips/*", Status: http.StatusNoContent, Count: 1})
	w.fault(dosim.Fault{
		Kind: dosim.FaultError, Method: http.MethodDelete, Path: "/v2/reserved_ips/*", Count: 1,
		Status: http.StatusUnprocessableEntity, Message: "The reserved IP already has a pending event.",
	})

	w.must("--undo", "--yes")
	if diff := cmp.Diff(before, w.account()); diff != "" {
		t.Errorf("the account (-want +got):\n%s", diff)
	}
}
