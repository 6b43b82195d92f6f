package pending

import (
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

// TestWaitsForReleasedVersions: the wait covers every version that reports which settings its HAProxy has loaded.
func TestWaitsForReleasedVersions(t *testing.T) {
	for version, test := range map[string]struct{ features, wantItems int }{
		"1a135a5d": {0, 0},
		"dc785d52": {124, 0},
		"fb10ad2e": {190, 1},
		"f54b7f77": {222, 1},
		"current":  {inventory.KnownFeatures(), 1},
	} {
		st := &inventory.State{Settings: &inventory.Settings{Mod: 20}}
		st.Nodes.Set("lb-1", &inventory.Node{
			Name: "lb-1", Features: test.features, HAProxy: "running", Applied: 10, ServersApplied: 20, Error: "unknown keyword",
		})
		if got := ingressItems(st); len(got) != test.wantItems {
			t.Errorf("%s rejects the settings: got the items %+v, want %d", version, got, test.wantItems)
		}
	}
}
