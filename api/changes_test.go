package api

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestChangesShowTheDefaultThatHolds(t *testing.T) {
	got := PoolChanges(nil, &inventory.Pool{Desired: 2, PoolSpec: inventory.PoolSpec{Backend: inventory.Backend{Port: 8080}}},
		&inventory.Pool{PoolSpec: inventory.PoolSpec{Backend: inventory.Backend{Balance: "leastconn"}}})
	want := []string{"desired: 2 → 0", "backend.port: 8080 → 80 (default)", "backend.balance: roundrobin (default) → leastconn"}
	if len(got) != len(want) {
		t.Fatalf("got %v", got)
	}
	for i, c := range got {
		if s := c.Field + ": " + c.Before + " → " + c.After; s != want[i] {
			t.Errorf("got %q, want %q", s, want[i])
		}
	}
}

func TestChangesShowTheSurgeOfContainers(t *testing.T) {
	pool := func(container *inventory.Container, surge *inventory.Amount) *inventory.Pool {
		spec := inventory.PoolSpec{Template: inventory.Template{Container: container}}
		if surge != nil {
			spec.Rollout = &inventory.RolloutPolicy{MaxSurge: surge}
		}
		return &inventory.Pool{PoolSpec: spec}
	}
	app := &inventory.Container{Image: "app:v1"}
	zero, quarter, all := &inventory.Amount{}, &inventory.Amount{N: 25, IsPercent: true}, &inventory.Amount{N: 100, IsPercent: true}

	for name, test := range map[string]struct {
		before, after *inventory.Pool
		want          string
	}{
		"set":                  {pool(app, nil), pool(app, zero), "100% (default) → 0"},
		"removed":              {pool(app, zero), pool(app, nil), "0 → 100% (default)"},
		"other pools' default": {pool(app, nil), pool(app, quarter), "100% (default) → 25%"},
		"own default":          {pool(app, nil), pool(app, all), ""},
		"new pool":             {nil, pool(app, zero), "100% (default) → 0"},
		"new pool, unset":      {nil, pool(app, nil), ""},
		"no container":         {pool(nil, nil), pool(nil, zero), "25% (default) → 0"},
	} {
		got := ""
		for _, c := range PoolChanges(nil, test.before, test.after) {
			if c.GetField() == "rollout.max_surge" {
				got = c.GetBefore() + " → " + c.GetAfter()
			}
		}
		if got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

// TestNoChangeWhereNothingChanges: whoever writes down what holds anyway changes nothing.
func TestNoChangeWhereNothingChanges(t *testing.T) {
	variant := func(v *pb.Variant) *pb.Pool {
		v.Name = "a"
		return &pb.Pool{Template: &pb.Template{Region: "fra1", Size: "s-1vcpu-1gb", UserData: "x", Variants: []*pb.Variant{v, {Name: "b", Region: "ams3"}}}}
	}
	for name, test := range map[string]struct {
		before, after *pb.Pool
		want          string
	}{
		"policy":  {&pb.Pool{}, &pb.Pool{Policy: &pb.Policy{Placement: "priority", ScaleInOrder: "newest", DrainDeadline: durationpb.New(5 * time.Minute)}}, ""},
		"backend": {&pb.Pool{Backend: &pb.Backend{Port: 80, Balance: "roundrobin", HealthPath: "/", Locality: "none"}}, &pb.Pool{}, ""},
		"rollout": {&pb.Pool{}, &pb.Pool{Rollout: &pb.RolloutPolicy{MaxSurge: "25%"}}, ""},
		"variant": {variant(&pb.Variant{}), variant(&pb.Variant{Region: "fra1", Size: "s-1vcpu-1gb", UserData: "x", Share: 1}), ""},
		"variant that differs": {variant(&pb.Variant{Share: 1}), variant(&pb.Variant{Region: "fra1", Size: "s-2vcpu-2gb", Share: 2}),
			"template.variants[a].size: the template's → s-2vcpu-2gb, template.variants[a].share: 1 → 2"},
		"capacity": {variant(&pb.Variant{}), variant(&pb.Variant{Capacity: 1}), "template.variants[a].capacity: the number of vCPUs → 1"},
	} {
		if got := DescribeChanges(changes(SpecFromProto(test.before), SpecFromProto(test.after))); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestAServingDropletIsUpOnceItIsApplied(t *testing.T) {
	d := &inventory.Droplet{Name: "web-1", Phase: inventory.Serving, Mod: 10}
	n := &inventory.Node{HAProxy: "running", Applied: 10, Seen: 9}
	if h := n.Health(d).Health; h != inventory.Up {
		t.Errorf("applied: %s", h)
	}
	n.Applied = 9
	if h := n.Health(d).Health; h != inventory.Unchecked {
		t.Errorf("not applied: %s", h)
	}
}

// TestChangesShowEmptyHTTPS: `https: {}` turns HTTPS on, although none of its fields differs.
func TestChangesShowEmptyHTTPS(t *testing.T) {
	off, on := new(inventory.Settings), &inventory.Settings{Ingress: inventory.Ingress{HTTPS: new(inventory.HTTPS)}}
	if got := DescribeChanges(SettingsChanges(nil, off, on)); got != "ingress.https: off → on" {
		t.Errorf("turned on: %q", got)
	}
	if got := DescribeChanges(SettingsChanges(nil, on, off)); got != "ingress.https: on → off" {
		t.Errorf("turned off: %q", got)
	}
}
