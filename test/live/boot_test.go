package live

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// bootStep is the time that a droplet spent in one step of its boot.
type bootStep struct {
	name string
	took time.Duration
}

// listedDroplet is what `doproxy droplet list` says of a droplet.
type listedDroplet struct {
	Hostname, Phase, Status string
	BootMessage             string `json:"boot_message"`
}

// step names what a droplet is doing, or is empty unless it boots.
func (d listedDroplet) step(hasReported bool) string {
	phase := strings.ToLower(d.Phase)
	switch {
	case !strings.HasSuffix(phase, "requested") && !strings.HasSuffix(phase, "booting"):
		return ""
	case d.Status != "active":
		return "DigitalOcean creates it"
	case hasReported:
		return cmp.Or(d.BootMessage, "passing the health check")
	}
	return cmp.Or(d.BootMessage, "Linux and cloud-init start")
}

// timeBoots runs a command, and meanwhile records the steps of the pool's new droplets in r.boots, to about a second.
func (r *run) timeBoots(ctx context.Context, command func() error) error {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	r.boots = map[string][]bootStep{}
	watcher.Go(func() {
		hasReported := map[string]bool{}
		for last := time.Now(); ctx.Err() == nil; time.Sleep(time.Second) {
			droplets, now := r.listDroplets(ctx), time.Now()
			for _, d := range droplets {
				hasReported[d.Hostname] = hasReported[d.Hostname] || d.BootMessage != ""
				r.addBootTime(d.Hostname, d.step(hasReported[d.Hostname]), now.Sub(last))
			}
			if len(droplets) > 0 {
				last = now
			}
		}
	})
	return command()
}

// listDroplets returns nothing after an error, so that the next list accounts for the time.
func (r *run) listDroplets(ctx context.Context) []listedDroplet {
	out, _ := r.doproxy(ctx, "droplet", "list", "-o", "json")
	var list struct{ Droplets []listedDroplet }
	_ = json.Unmarshal([]byte(out), &list)
	return list.Droplets
}

func (r *run) addBootTime(droplet, step string, took time.Duration) {
	if step == "" {
		return
	}
	steps := r.boots[droplet]
	if len(steps) == 0 || steps[len(steps)-1].name != step {
		steps = append(steps, bootStep{name: step})
	}
	steps[len(steps)-1].took += took
	r.boots[droplet] = steps
}

// formatBoots returns the report's section about the boots of the deploy, or "" if there were none.
func (r *run) formatBoots() string {
	if len(r.boots) == 0 {
		return ""
	}
	text := "\n## Boots during the deploy\n\n| Droplet | Step | Time |\n| --- | --- | --- |\n"
	for _, droplet := range slices.Sorted(maps.Keys(r.boots)) {
		for _, step := range r.boots[droplet] {
			text += fmt.Sprintf("| %s | %s | %s |\n", droplet, r.redact(step.name), step.took.Round(time.Second))
		}
	}
	return text
}
