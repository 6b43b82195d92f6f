package etcd_test

import (
	"encoding/json"
	"maps"
	"os"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
)

// TestFormerData: the store opens a dump of all keys that a cluster of version 7855c8d had in etcd. Package inventory checks that no
// member of these records is lost.
func TestFormerData(t *testing.T) {
	t.Parallel()
	dump, err := os.ReadFile("../testdata/7855c8d/etcd.json")
	if err != nil {
		t.Fatal(err)
	}
	var want map[string]string
	if err := json.Unmarshal(dump, &want); err != nil {
		t.Fatal(err)
	}
	cluster := inventorytest.StartEtcd(t, 1)
	client, err := clientv3.New(clientv3.Config{Endpoints: cluster.Endpoints})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for key, value := range want {
		if _, err := client.Put(t.Context(), key, value); err != nil {
			t.Fatal(err)
		}
	}

	keys := inventory.KeysOf("dev")
	listing, err := dial(t, cluster.Endpoints...).List(t.Context(), keys.Prefix())
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for _, kv := range listing.KVs {
		got[kv.Key] = string(kv.Value)
	}
	if !maps.Equal(got, want) {
		t.Errorf("the store lists\n%v\nwant\n%v", got, want)
	}
	next, err := inventory.NewState().AfterListing(keys, listing)
	if err != nil || len(next.SetAside) > 0 {
		t.Fatalf("%v; quarantined: %v", err, next.SetAside)
	}
	s := next.State
	for pool, desired := range map[string]int{"web": 4, "api": 2} {
		p, droplets := s.Pools.Get(pool), s.PoolDroplets(pool)
		if p == nil || p.Desired != desired || len(droplets) != desired {
			t.Fatalf("pool %s is %+v with %d droplets, want %d", pool, p, len(droplets), desired)
		}
		for _, d := range droplets {
			if d.TemplateHash != p.Template.Hash() {
				t.Errorf("%s would be replaced: its template hash is %s, and the pool's is %s", d.Name, d.TemplateHash, p.Template.Hash())
			}
		}
	}
	if s.Pause == nil || *s.Settings.Limits.Droplets != 40 || len(s.Settings.Ingress.ReservedIPs) != 1 {
		t.Errorf("the pause is %+v, and the settings are %+v", s.Pause, s.Settings)
	}
}
