package launch

import (
	"context"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/controller/firewall"
)

// A tag's count and its list disagree while the leader creates or deletes droplets.
func TestUndoDuringRollout(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	w.times.settle = time.Minute
	create := func(name string, tags ...string) {
		w.call(http.MethodPost, "droplets", map[string]any{"name": name, "region": "nyc3", "size": defaultSize, "image": defaultImage, "tags": tags})
	}
	create("neighbor", cloud.PoolTag("web"))
	before := w.account()
	w.must("--region", "nyc3", "--nodes", "1", "--yes", w.file(""))
	tag := firewall.PoolTag(testUID, "web")
	create("web-0", cloud.ClusterTag(testUID), cloud.PoolTag("web"), tag)
	create("api-0", cloud.ClusterTag(testUID), cloud.PoolTag("api"))
	w.call(http.MethodPost, "firewalls", map[string]any{"name": strings.ToLower("doproxy-web-" + testUID), "tags": []string{tag},
		"inbound_rules": []any{map[string]any{"protocol": "tcp", "ports": "80", "sources": map[string]any{"tags": []string{tagOf(defaultName)}}}}})
	w.emptyPoolLists.Store(3)

	out, errs := w.must("--undo", "--yes", w.file(""))
	if after := w.account(); !reflect.DeepEqual(after, before) || !strings.Contains(out, "doproxy is removed") {
		t.Errorf("the account has %v, want %v\n%s%s", after, before, out, errs)
	}
}

// Launch is interrupted at the reservation. The account's own unassigned address looks the same as launch's until lists show the holder.
func TestUndoAfterUnconfirmedReservation(t *testing.T) {
	for when, settle := range map[string]time.Duration{"before": 100 * time.Millisecond, "after": time.Minute} {
		t.Run(when, func(t *testing.T) {
			w := newWorld(t, dosim.Options{})
			w.times.settle = settle
			w.call(http.MethodPost, "reserved_ips", map[string]string{"region": "nyc3"})
			before := w.account()

			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			w.onEvent(func(what string) error {
				if what == when+" POST /v2/reserved_ips" {
					cancel()
				}
				return ctx.Err()
			})
			if _, errs, code := w.run(ctx, "--region", "nyc3", "--yes", "--nodes", "1", w.file("")); code == 0 {
				t.Fatalf("got exit code 0, want an interrupted launch:\n%s", errs)
			}
			w.onEvent(nil)

			unassigned := map[string]any{"reserved_ips.*.droplet": nil}
			w.fault(dosim.Fault{Kind: dosim.FaultEdit, Method: http.MethodGet, Path: "/v2/reserved_ips", Set: unassigned, Count: 3})
			w.must("--undo", "--yes")
			if diff := cmp.Diff(before, w.account()); diff != "" {
				t.Errorf("the account (-want +got):\n%s", diff)
			}
		})
	}
}
