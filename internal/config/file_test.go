package config

import (
	"cmp"
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

func TestRoundTrip(t *testing.T) {
	full := &File{}
	fill(reflect.ValueOf(full).Elem(), new(0))
	for name, f := range map[string]*File{
		"full": full,
		"none": {},
		"empty lists": {
			API: API{Listen: []string{}}, HAProxy: HAProxy{Bind: []string{}},
			Pools: []PoolFile{{Desired: new(0), PoolSpec: inventory.PoolSpec{Name: "web", Template: inventory.Template{Image: "123"}}}},
		},
		"odd text": {Cluster: "123", Node: "true", StateDir: "null", Token: "1e5", Pools: []PoolFile{{PoolSpec: inventory.PoolSpec{
			Name: "~", HostnamePrefix: "off", Template: inventory.Template{Region: "- a", Size: "a: b", Image: "# c", UserData: "#!/bin/sh\n\techo \"a\" > 'b' # c\n\n  x: {{ y }}\n", Tags: []string{"a:b", "1", "*x", "&y"}},
		}}}},
		"no newline": {Pools: []PoolFile{{PoolSpec: inventory.PoolSpec{Name: "a", Template: inventory.Template{UserData: "#cloud-config\npackages: [nginx]"}}}}},
		"newlines":   {Pools: []PoolFile{{PoolSpec: inventory.PoolSpec{Name: "a", Template: inventory.Template{UserData: "a\n\n\n"}}}}},
		"indented":   {Pools: []PoolFile{{PoolSpec: inventory.PoolSpec{Name: "a", Template: inventory.Template{UserData: "  a\nb\n"}}}}},
	} {
		data, err := f.YAML()
		if err != nil {
			t.Fatal(err)
		}
		got, err := Decode("f.yml", data)
		if err != nil {
			t.Errorf("%s: %v\n%s", name, err, data)
		} else if !reflect.DeepEqual(got, f) {
			t.Errorf("%s: got\n%+v\nwant\n%+v\n%s", name, got, f, data)
		}
	}
}

// fill gives every field a value of its own.
func fill(v reflect.Value, n *int) {
	*n++
	switch {
	case isDuration(v.Type()):
		v.SetInt(int64(time.Duration(*n) * 1500 * time.Millisecond))
	case v.Type() == reflect.TypeFor[inventory.Amount]():
		v.Set(reflect.ValueOf(inventory.Percent(*n % 100)))
	case v.Type() == reflect.TypeFor[inventory.Network]():
		v.Set(reflect.ValueOf(inventory.Network{Prefix: netip.PrefixFrom(netip.AddrFrom4([4]byte{203, 0, 113, byte(*n)}), 32)}))
	case v.Type() == reflect.TypeFor[netip.Prefix]():
		v.Set(reflect.ValueOf(netip.PrefixFrom(netip.AddrFrom4([4]byte{203, 0, 113, byte(*n)}), 32)))
	case v.Type() == reflect.TypeFor[netip.Addr]():
		v.Set(reflect.ValueOf(netip.AddrFrom4([4]byte{203, 0, 113, byte(*n)})))
	case v.Kind() == reflect.Struct:
		for f, value := range v.Fields() {
			if f.IsExported() && (f.Anonymous || cmp.Or(f.Tag.Get("name"), strings.Trim(f.Tag.Get("json"), "-")) != "") {
				fill(value, n)
			}
		}
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fill(v.Index(0), n)
		fill(v.Index(1), n)
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), n)
	case v.Kind() == reflect.String:
		v.SetString(fmt.Sprintf("text %d", *n))
	case v.CanInt():
		v.SetInt(int64(*n))
	case v.CanUint():
		v.SetUint(uint64(*n))
	case v.Kind() == reflect.Float64:
		v.SetFloat(float64(*n) / 8)
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	}
}
