package treatment

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
)

// TestSiteOfHostAgreesWithWholeSite compares the two for every subset of some pools.
func TestSiteOfHostAgreesWithWholeSite(t *testing.T) {
	backends := []inventory.Backend{
		{TargetOnly: true, Hosts: []string{"target.test"}},
		{Hosts: []string{"A.test"}, RedirectHosts: []string{"www.a.test"}, Split: []inventory.SplitTarget{{Pool: "p0"}}},
		{},
		{Hosts: []string{"*.a.test"}},
		{Paths: []string{"/api"}, Routes: []inventory.Route{{Host: "b.test"}}},
		{Routes: []inventory.Route{{Path: "/x", StripPrefix: true}}},
		{Hosts: []string{"c.test"}, Routes: []inventory.Route{{Host: "a.test", Path: "/api"}, {Path: "/x"}}},
		{Hosts: []string{"d.test"}, Rules: []inventory.Rule{{Path: "/x;y", Deny: true}}},
	}
	for subset := range 1 << len(backends) {
		st := inventory.NewState()
		for i := range backends {
			if name := fmt.Sprint("p", i); subset>>i&1 == 1 {
				st.Pools.Set(name, &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: name, Backend: backends[i]}})
			}
		}

		whole := NewSite(Declared(st))
		for _, host := range []string{"a.test", "WWW.a.test.", "x.a.test", "b.test", "c.test", "d.test", "other.test"} {
			site := DeclaredSiteOf(st, host)
			for _, path := range []string{"/", "/api", "/api;v/1", "/x;y", "/x/../api", "/.."} {
				req := Request{Request: routing.Request{Host: host, Path: path}}
				if got, want := site.Treat(req), whole.Treat(req); !reflect.DeepEqual(got, want) {
					t.Fatalf("pools %08b, %s%s: got %+v, want %+v", subset, host, path, got, want)
				}
			}
		}
	}
}
