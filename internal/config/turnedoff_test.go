package config

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestOnlyWrittenOffValuesTurnOffSafeguards(t *testing.T) {
	const file = `limits: {cost_hourly: 0}
---
ingress: {trusted_proxies: null, max_connections_per_client: 5}
pools:
  - &a {name: a, members: {addresses: [10.0.0.1]}, backend: {hosts: [a.test], access: [], https_only: true}}
  - {<<: *a, name: b, backend: {hosts: [b.test]}}
`
	got, err := ParseProto("pools.yml", []byte(file))
	if err != nil {
		t.Fatal(err)
	}
	want := map[string][]string{"settings": {"limits.cost_hourly"}, "pools/a": {"backend.access"}}
	if diff := cmp.Diff(want, got.TurnedOff); diff != "" {
		t.Errorf("TurnedOff (-want +got):\n%s", diff)
	}
}
