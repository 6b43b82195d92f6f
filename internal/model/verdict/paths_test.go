package verdict

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

func TestPathsKeepOnlyWords(t *testing.T) {
	for target, want := range map[string]string{
		"/":                             "/",
		"/api/v2/orders/?token=abc":     "/api/v2/orders/",
		"/orders/1234/items":            "/orders/*/items",
		"/shop.v1.Cart/AddItem":         "/shop.v1.Cart/AddItem",
		"/reset/kQzXwPbLmRtYvNcA":       "/reset/*",
		"/users/ann@example.com":        "/users/*",
		"/cart;jsessionid=abc":          "/*",
		"/%1B[2J/<!channel>/a\nb":       "/*/*/*",
		"/a/b/c/d/e/f":                  "/a/b/c/d/*",
		"/" + strings.Repeat("a", 1000): "/*",
		"example.com:443":               "",
		"":                              "",
	} {
		if got := maskPath(target); got != want {
			t.Errorf("%q: got %q, want %q", target, got, want)
		}
	}
}

func TestFrequentPathOutlastsAScanner(t *testing.T) {
	var counts inventory.FailingPaths
	for i := range 500 {
		counts = AddPaths(counts, CountPath(nil, fmt.Sprintf("/scan-%c%c", 'a'+i%26, 'a'+i/26)))
		if i >= 100 && i%2 == 0 {
			counts = AddPaths(counts, CountPath(nil, "/orders"))
		}
	}
	if got := len(counts); got > maxCountedPaths {
		t.Errorf("got %d paths, want at most %d", got, maxCountedPaths)
	}
	if got := TopPaths(counts)[0]; got != "/orders" {
		t.Errorf("got %s first, want /orders", got)
	}
}

func TestFailingPathsOfAllNodes(t *testing.T) {
	st := inventory.NewState()
	for node, paths := range map[string]inventory.FailingPaths{"lb-1": {"/a": 30, "/b": 20}, "lb-2": {"/b": 20, "/rare": 1}} {
		generations := map[int64]inventory.GenerationSample{1: {FailingPaths: inventory.FailingPaths{"/old": 99}}, 2: {FailingPaths: paths}}
		st.Samples.Set(node, &inventory.Samples{Pools: map[string]inventory.PoolSample{"web": {Generations: generations}}})
	}
	got := FailingPaths(st, "web", func(generation int64) bool { return generation == 2 })
	if want := []string{"/b", "/a"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
