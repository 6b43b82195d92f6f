package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// lostTags has the tag that another user of the account removed from each droplet, by ID.
type lostTags map[int]string

// startLostTags removes the pool's or the cluster's tag from droplets. doproxy must restore it.
func startLostTags(w *world, _ *rand.Rand) hooks {
	lost := lostTags{}
	return hooks{
		events: 2,
		kinds:  []kind{{1, lost.remove}},
		repair: func() {
			for _, d := range lost.untagged(w) {
				if r := w.State().Droplets.Get(d.Name); r == nil || r.ID == 0 { // without its ID and its tag, only an operator knows whose it is
					_, err := w.API.Tags.TagResources(w.Context(), lost[d.ID], &godo.TagResourcesRequest{Resources: dropletResource(d.ID)})
					w.must(err)
				}
			}
		},
		verify: func() {
			for _, d := range lost.untagged(w) {
				w.failf("%s still lacks the tag %s", d.Name, lost[d.ID])
			}
		},
	}
}

func (lost lostTags) remove(w *world) (string, func()) {
	id, prefix := w.anyDroplet(), []string{poolTag, clusterTag}[w.random.IntN(2)]
	for _, d := range w.ExistingDroplets() {
		i := slices.IndexFunc(d.Tags, func(tag string) bool { return strings.HasPrefix(tag, prefix) })
		if d.ID != id || i < 0 || lost[id] != "" {
			continue
		}
		return fmt.Sprintf("%s loses its tag %s*", d.Name, prefix), func() {
			lost[id] = d.Tags[i]
			ctx, cancel := context.WithTimeout(w.Context(), callLife+time.Second)
			defer cancel()
			_, _ = w.API.Tags.UntagResources(ctx, d.Tags[i], &godo.UntagResourcesRequest{Resources: dropletResource(id)}) // it may get a fault
		}
	}
	return "", nil
}

func (lost lostTags) untagged(w *world) []dosim.DropletView {
	return slices.DeleteFunc(w.ExistingDroplets(), func(d dosim.DropletView) bool {
		return lost[d.ID] == "" || slices.Contains(d.Tags, lost[d.ID])
	})
}

func dropletResource(id int) []godo.Resource {
	return []godo.Resource{{ID: strconv.Itoa(id), Type: godo.DropletResourceType}}
}
