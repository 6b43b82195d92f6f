package release

import (
	"fmt"
	"strings"

	"github.com/doproxy/doproxy/inventory"
)

// Describe names a release with its image and author, as in "release 3 (shop:v2, by token:ci)". It omits what is not recorded.
func Describe(g *inventory.Generation) string {
	var facts []string
	if c := g.Template.Container; c != nil {
		facts = append(facts, c.Image)
	} else if g.Template.Image != "" {
		facts = append(facts, g.Template.Image)
	}
	if g.Trigger == inventory.TriggerRevert {
		facts = append(facts, "by an automatic rollback")
	} else if g.Cause != nil && g.Cause.Identity != "" {
		facts = append(facts, "by "+g.Cause.Identity)
	}

	if len(facts) == 0 {
		return fmt.Sprintf("release %d", g.Number)
	}
	return fmt.Sprintf("release %d (%s)", g.Number, strings.Join(facts, ", "))
}

// describeNumber is Describe for a release whose record the store may have lost.
func describeNumber(st *inventory.State, pool string, number int64) string {
	if g := st.Generation(pool, number); g != nil {
		return Describe(g)
	}
	return Describe(&inventory.Generation{Number: number})
}
