package release

import (
	"testing"

	"github.com/doproxy/doproxy/internal/model/running"
	"github.com/doproxy/doproxy/inventory"
)

// A rollout completes without a proof if its droplets lose their records, and are adopted.
func TestAdoptedDropletServesOnlyTheReleaseOfItsLabel(t *testing.T) {
	for image, want := range map[string]bool{"app:1": true, "app:0": false} {
		w := newWorld()
		template := inventory.Template{Container: &inventory.Container{Image: image, Digest: image}}
		d := w.droplets("web")[0]
		d.Adopted = true
		d.Release = running.LabelOf(template).String()

		if got := hasServedRelease(w.st, w.pool("web")); got != want {
			t.Errorf("with a droplet of %s, app:1 has served: got %t, want %t", image, got, want)
		}
	}
}
