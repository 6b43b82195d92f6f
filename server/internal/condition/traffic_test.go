package condition

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

func TestFailedRequestsAreNamedByWhatWasSeen(t *testing.T) {
	for rates, want := range map[string]string{
		`"app_errors": 9, "cut_off": 1`:     "90% of requests fail with 5xx from the application",
		`"app_errors": 9, "cut_off": 8`:     "90% of requests fail because the application cuts off its responses",
		`"proxy_errors": 9, "abandoned": 1`: "90% of requests fail with 5xx from the load balancers",
		`"proxy_errors": 9, "abandoned": 8`: "90% of requests fail because they hang until their clients give up",
	} {
		var rate inventory.ErrorRate
		if err := json.Unmarshal([]byte(`{"requests": 10, `+rates+"}"), &rate); err != nil {
			t.Fatal(err)
		}
		st := newGroup()
		st.Droplets.Set("shop-0", &inventory.Droplet{Name: "shop-0", Pool: "shop", Phase: inventory.Serving})
		st.Nodes.Set("lb-1", &inventory.Node{Name: "lb-1", HAProxy: "running", PoolErrors: map[string]inventory.ErrorRate{"shop": rate}})
		if got := OfTraffic(st, st.Pools.Get("shop"), time.Now()).Message; got != want+" (90 of 100)" {
			t.Errorf("%s: got %q, want %q and its counts", rates, got, want)
		}
	}
}
