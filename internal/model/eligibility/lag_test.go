package eligibility

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/inventory"
)

// TestNewestDroplet: what is found from the records that have changed is what all of them show.
func TestNewestDroplet(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var newest newestDroplet
		var s inventory.State
		for revision := range inventory.Revision(30) {
			name := fmt.Sprint("web-", rapid.IntRange(0, 4).Draw(t, "droplet"))
			if rapid.Bool().Draw(t, "is deleted") {
				s.Droplets.Delete(name)
			} else {
				s.Droplets.Set(name, &inventory.Droplet{Name: name, Pool: "web", Mod: revision + 1})
			}
			if all := s.SortedDroplets(); rapid.Bool().Draw(t, "is seen") && newest.update(all) != highestMod(all) {
				t.Fatalf("the newest record is of revision %d, want %d", newest.revision, highestMod(all))
			}
		}
	})
}
