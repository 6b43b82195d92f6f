package config

import "testing"

func TestSourcesTellDefaultsFromWrittenValues(t *testing.T) {
	o, err := ParseProto("p.yml", []byte(`pools:
- &a {name: a, min: 0, autoscaling: {mode: advise, concurrency: 5}, template: {container: {image: a}}}
- {<<: *a, name: merged}
- {name: silent, autoscaling: {concurrency: 5}, template: {container: {image: a}}}`))
	if err != nil {
		t.Fatal(err)
	}
	for pool, want := range map[string]bool{"a": true, "merged": true, "silent": false} {
		if got := o.Sources.AllowsEmpty(pool); got != want {
			t.Errorf("%s: AllowsEmpty: got %t, want %t", pool, got, want)
		}
		if got := o.Sources.HasMode(pool); got != want {
			t.Errorf("%s: HasMode: got %t, want %t", pool, got, want)
		}
	}
}
