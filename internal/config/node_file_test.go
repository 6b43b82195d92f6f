package config

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestFileShared(t *testing.T) {
	f, err := Decode("doproxy.yml", []byte(`
node: lb-1
token_file: /etc/doproxy/token
never_lead: true
digitalocean: {allow_addresses: [10.0.0.0/8]}
raft: {address: "10.132.0.2:7477", dead_after: 1h}
api: {listen: ["127.0.0.1:7475", "10.132.0.2:7475"], tls: {auto: true}}
haproxy: {bind: ["*:8080"], bind_tls: ["10.17.0.6:443"], maxconn: 500}
advertise: {private_ipv4: 10.132.0.2}
limits: {droplets: 3}
pools: [{name: web, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}}]
`))
	if err != nil {
		t.Fatal(err)
	}
	shared := f.Shared()
	got, err := shared.YAML()
	if err != nil {
		t.Fatal(err)
	}
	const want = `digitalocean:
  allow_addresses:
    - "10.0.0.0/8"
raft:
  dead_after: 1h
api:
  tls:
    auto: true
haproxy:
  bind:
    - "*:8080"
  maxconn: 500
`
	if string(got) != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestHasClusterKey(t *testing.T) {
	for text, want := range map[string]bool{
		"node_ttl: 5s\n# limits: none\n": false, "limits: {droplets: 0}\n": true, "pools: []\n": true, "- pools\n": false, "": false,
	} {
		if got := HasClusterKey([]byte(text)); got != want {
			t.Errorf("%q: %t", text, got)
		}
	}
}

// A new key of doproxy.yml must be shared, stored elsewhere, or reported as missing.
func TestNoKeyIsDroppedSilently(t *testing.T) {
	elsewhere := append([]string{"token", "inventory_file", "ssh_key_ids", "userdata_file"}, clusterKeys...)
	for _, field := range reflect.VisibleFields(reflect.TypeFor[File]()) {
		key, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if slices.Contains(elsewhere, key) {
			continue
		}
		var f File
		setNonZero(reflect.ValueOf(&f).Elem().FieldByIndex(field.Index))

		shared := f.Shared()
		if got := f.KeysMissingFrom(shared); len(got) == 0 && !reflect.DeepEqual(f, shared) {
			t.Errorf("%s: got no missing keys, want those that Shared drops", key)
		}
	}
}

// setNonZero sets the strings, flags and numbers in a value.
func setNonZero(v reflect.Value) {
	switch {
	case !v.CanSet():
	case v.Kind() == reflect.String:
		v.SetString("x")
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(1)
	case v.Kind() == reflect.Struct:
		for _, field := range v.Fields() {
			setNonZero(field)
		}
	}
}
