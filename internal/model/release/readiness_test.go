package release

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// A change of variants can supersede a rollout, and leave the template of one variant as it is.
func TestBootingDropletOfSupersededRollout(t *testing.T) {
	p := &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web", Template: inventory.Template{Image: "v2"}}, Desired: 1}
	current := p.Template.Hashes()[0]
	for name, test := range map[string]struct {
		hash   string
		proven time.Time
		want   bool
	}{
		"its release is proven": {hash: current, proven: time.Unix(1e9, 0)},
		"it is not proven yet":  {hash: current, want: true},
		"it is outdated":        {hash: "other", proven: time.Unix(1e9, 0), want: true},
	} {
		t.Run(name, func(t *testing.T) {
			st := new(inventory.State)
			st.Leader.Name = "lb-1"
			st.Nodes.Set("lb-1", &inventory.Node{Name: "lb-1"})
			st.Rollouts.Set("web", &inventory.Rollout{Pool: "web", Generation: 3, Stable: 1, Phase: inventory.RolloutProgressing, Proven: test.proven})
			st.Droplets.Set("web-0", &inventory.Droplet{Name: "web-0", Pool: "web", Phase: inventory.Serving, Generation: 3, TemplateHash: current})
			booting := &inventory.Droplet{Name: "web-1", ID: 2, Pool: "web", Phase: inventory.Booting, Generation: 2, TemplateHash: test.hash}

			if got := IsWithheld(st, p, nil, booting); got != test.want {
				t.Errorf("got withheld %t, want %t", got, test.want)
			}
		})
	}
}
