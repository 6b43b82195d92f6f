package agent

import (
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
)

// What the file has changed is reported until the cluster has it; what only the cluster
// has changed is not.
func TestUnapplied(t *testing.T) {
	web := func(size string) inventory.PoolSpec {
		return inventory.PoolSpec{Name: "web", HostnamePrefix: "web", Max: 20,
			Template: inventory.Template{Region: "nyc3", Size: size, Image: "debian-12-x64"}}
	}
	var cluster inventory.Pools
	known := digests{}
	for _, step := range []struct {
		what      string
		file      config.Pool
		inCluster string
		desired   int
		want      []string
	}{
		{"as created", config.Pool{PoolSpec: web("small"), Desired: 3, DesiredSet: true}, "small", 3, nil},
		{"scaled", config.Pool{PoolSpec: web("small"), Desired: 3, DesiredSet: true}, "small", 5, nil},
		{"applied from another file", config.Pool{PoolSpec: web("small"), Desired: 3, DesiredSet: true}, "large", 5, nil},
		{"the file is changed", config.Pool{PoolSpec: web("huge"), Desired: 3, DesiredSet: true}, "large", 5, []string{"config pool web"}},
		{"and its desired", config.Pool{PoolSpec: web("huge"), Desired: 4, DesiredSet: true}, "large", 5,
			[]string{"config desired of pool web", "config pool web"}},
		{"applied", config.Pool{PoolSpec: web("huge"), Desired: 4, DesiredSet: true}, "huge", 4, nil},
		{"scaled again", config.Pool{PoolSpec: web("huge"), Desired: 4, DesiredSet: true}, "huge", 9, nil},
	} {
		cfg := &config.Config{File: "/etc/doproxy/doproxy.yml", Pools: []config.Pool{step.file}}
		cluster.Set("web", &inventory.Pool{PoolSpec: web(step.inCluster), Desired: step.desired})
		conditions, agreed := findUnapplied(cfg, compareFile(cfg, &inventory.State{Pools: cluster}), known, time.Now())
		known = agreed
		var got []string
		for _, c := range conditions {
			got = append(got, c.Key)
		}
		slices.Sort(got)
		if !slices.Equal(got, step.want) {
			t.Errorf("%s: %q, want %q", step.what, got, step.want)
		}
	}
}
