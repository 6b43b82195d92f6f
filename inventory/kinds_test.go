package inventory_test

import (
	"encoding/json"
	"net/netip"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
)

// sampled returns all kinds, each with what writes a record of it.
func sampled(t *testing.T) map[*inventory.Kind]inventory.Op {
	t.Helper()
	samples := inventorytest.Samples(keys)
	all := map[*inventory.Kind]inventory.Op{}
	for _, kind := range inventory.Kinds() {
		op, ok := samples[kind.Layout]
		if !ok {
			t.Fatalf("inventorytest.Samples has no record of kind %s", kind.Layout)
		}
		if got, _ := inventory.ParseKey(op.Key); got != kind {
			t.Fatalf("%s is of kind %v, not %s", op.Key, got, kind.Layout)
		}
		all[kind] = op
	}
	if len(samples) != len(all) {
		t.Errorf("%d samples of %d kinds", len(samples), len(all))
	}
	return all
}

// shown returns all that a state has of records.
func shown(t *testing.T, s *inventory.State) string {
	t.Helper()
	if sorted := s.SortedNodes(); len(sorted) != s.Nodes.Len() {
		t.Errorf("%d of %d nodes are sorted", len(sorted), s.Nodes.Len())
	}
	records := *s
	records.Revision, records.Inventory, records.Floor, records.Unreadable = 0, 0, nil, nil
	records.Listed, records.ListedAt, records.Err, records.Since, records.Restored = false, 0, nil, time.Time{}, 0
	text, err := json.Marshal(records)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Every key that Keys builds is that of a kind.
func TestKeysHaveKinds(t *testing.T) {
	layout := regexp.MustCompile(`<\w+>`)
	builder := reflect.ValueOf(keys)
	for i := range builder.NumMethod() {
		method := builder.Type().Method(i)
		if method.Name == "Prefix" {
			continue
		}
		var args []reflect.Value
		for in := range builder.Method(i).Type().Ins() {
			arg := reflect.ValueOf("x")
			switch in {
			case reflect.TypeFor[netip.Addr]():
				arg = reflect.ValueOf(netip.MustParseAddr("192.0.2.1"))
			case reflect.TypeFor[int64]():
				arg = reflect.ValueOf(int64(1))
			}
			args = append(args, arg)
		}
		key := builder.Method(i).Call(args)[0].String()
		kind, names := inventory.ParseKey(key)
		if kind == nil {
			t.Errorf("Keys.%s builds %s, which is of no kind: inventory/kinds.go needs an entry", method.Name, key)
		} else if want := len(layout.FindAllString(kind.Layout, -1)); len(args) != want || len(names) != want {
			t.Errorf("Keys.%s takes %d names, %s has %d, and ParseKey returns %q", method.Name, len(args), kind.Layout, want, names)
		}
	}
}

// A key that is only like those of a kind is of no kind.
func TestParseKey(t *testing.T) {
	for key, want := range map[string]*inventory.Kind{
		"/doproxy/a/pools/web":              inventory.PoolKind,
		"/doproxy/b/droplets/web/web-1":     inventory.DropletKind,
		"/doproxy/b/ingress/ip/2001:db8::1": inventory.AssignmentKind,
		"/doproxy/a/settings":               inventory.SettingsKind,
		"/doproxy/a/settings/more":          nil,
		"/doproxy/a/pools":                  nil,
		"/doproxy/a/pools/":                 nil,
		"/doproxy/a/pools/web/more":         nil,
		"/doproxy/a/droplets/web":           nil,
		"/doproxy/a":                        nil,
		"/other/a/pools/web":                nil,
		"pools/web":                         nil,
		"":                                  nil,
	} {
		if kind, names := inventory.ParseKey(key); kind != want || kind == nil && names != nil {
			t.Errorf("%q is of kind %v, with the names %q", key, kind, names)
		}
	}
	if _, names := inventory.ParseKey(keys.Droplet("web", "web-1")); !slices.Equal(names, []string{"web", "web-1"}) {
		t.Errorf("names %q", names)
	}
}

// State.Unreadable promises that the last good version of a record that cannot be read is
// still in the state. It holds for each kind, after a change and after a new listing.
func TestLastGoodVersionStays(t *testing.T) {
	for kind, sample := range sampled(t) {
		t.Run(kind.Layout, func(t *testing.T) {
			node := newReader(t)
			empty := shown(t, node.State)
			node.write(t, sample)
			good := shown(t, node.State)
			if node.Unreadable[sample.Key] != "" {
				t.Fatal(node.Unreadable)
			}
			hasText := sample.Key == keys.Leader() || sample.Key == keys.Migration() // whatever it is, it can be read
			isInState := good != empty || kind.Layout == "migration"
			if hasText {
				return
			}
			check := func(when string) {
				t.Helper()
				if got := shown(t, node.State); got != good {
					t.Errorf("%s, the state has %s\nand had %s", when, got, good)
				}
				if isInState != (node.Unreadable[sample.Key] != "") {
					t.Errorf("%s, the unreadable records are %v", when, node.Unreadable)
				}
			}
			node.write(t, raw(sample.Key, `{"`))
			check("after a change")
			node.list(t)
			check("after a listing")
			if node.write(t, sample); shown(t, node.State) != good || len(node.Unreadable) > 0 {
				t.Errorf("written anew: %s, %v", shown(t, node.State), node.Unreadable)
			}
			if kind.Layout == "meta" {
				return // without it the store counts as wiped, and the node keeps all
			}
			node.write(t, deleted(sample.Key))
			if remembered := kind.Layout == "settings"; isInState && (shown(t, node.State) == good) != remembered {
				t.Errorf("deleted: %s", shown(t, node.State))
			}
		})
	}
}

// A node's copy on disk has the records of the kinds that are saved, and no others.
func TestSavedKinds(t *testing.T) {
	for kind, sample := range sampled(t) {
		node := newReader(t)
		empty := shown(t, node.State)
		node.write(t, sample)
		path := filepath.Join(t.TempDir(), "inventory.json")
		if err := inventory.NewStateFile(path).Save(node.State); err != nil {
			t.Fatal(err)
		}
		saved, err := inventory.LoadState(path)
		if err != nil {
			t.Fatal(err)
		}
		want := shown(t, node.State)
		if !kind.IsSaved && kind.Layout != "meta" { // that is known by the file's own member
			want = empty
		}
		if got := shown(t, saved); got != want {
			t.Errorf("%s: loaded %s\nwant %s", kind.Layout, got, want)
		}
	}
}
