package treatment

import (
	"reflect"
	"testing"

	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

// TestGeneratedSites in package haproxy compares Treat with HAProxy. These tests are for what it cannot see.

// A rule whose option Keys does not know would never be reported as having no effect.
func TestKeysHasEveryOption(t *testing.T) {
	notOptions := map[string]bool{"host": true, "path": true, "exact": true, "match": true, "success_only": true}
	for _, f := range schema.Of(reflect.TypeFor[inventory.Rule]()) {
		var r inventory.Rule
		switch v := reflect.ValueOf(&r).Elem().FieldByIndex(f.Index); {
		case notOptions[f.Name]:
			continue
		case v.Kind() == reflect.Map:
			v.Set(reflect.ValueOf(map[string]string{"X": "1"}))
		case v.Kind() == reflect.Pointer:
			v.Set(reflect.New(v.Type().Elem()))
		case v.Kind() == reflect.Bool:
			v.SetBool(true)
		default:
			v.SetInt(1)
		}
		if got := (Rule{Rule: &r}).Keys(); len(got) != 1 {
			t.Errorf("got the keys %q, want one for %s", got, f.Name)
		}
	}
}

func TestSpellingsOfDeniedPaths(t *testing.T) {
	st := new(inventory.State)
	st.Pools.Set("web", &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web", Backend: inventory.Backend{
		Rules: []inventory.Rule{{Path: "/ex", Exact: true, Deny: true}, {Path: "/café", Deny: true}},
	}}})
	for path, want := range map[string]bool{"/ex/.": true, "/EX/": true, "/ex/a": false, "/CAF%C3%A9": true, "/CAF%C3%89": false} {
		got := NewSite(st).Treat(Request{Request: routing.Request{Host: "a.test", Path: path}}).Outcomes[0].IsClosed
		if got != want {
			t.Errorf("%s: got denied %t, want %t", path, got, want)
		}
	}
}
