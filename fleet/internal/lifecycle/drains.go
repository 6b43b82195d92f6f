package lifecycle

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/internal/text"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
)

// blockedDrains are a pool's drains that only wait for unresponsive nodes.
type blockedDrains struct {
	droplets, nodes []string
	until           time.Time // when the last wait ends
}

// addBlockedDrain records that a drain waits for unresponsive nodes, at most until its deadline.
func (pr *poolReconciler) addBlockedDrain(droplet string, unresponsive []observe.UnresponsiveNode, deadline time.Time) {
	w := &pr.drains
	w.droplets, w.nodes = append(w.droplets, droplet), nil
	for _, n := range unresponsive {
		w.nodes = append(w.nodes, n.Name)
	}
	if last := unresponsive[len(unresponsive)-1].Until; last.Before(deadline) {
		deadline = last
	}
	w.until = timing.Later(w.until, deadline)
}

// reportBlockedDrains reports the unresponsive nodes that delay deletions.
func (pr *poolReconciler) reportBlockedDrains() {
	w := &pr.drains
	if len(w.droplets) == 0 {
		return
	}
	slices.Sort(w.droplets)
	slices.Sort(w.nodes)
	raised := pr.notes.AddCondition("drain "+pr.pool.Name(), condition.DrainWaiting, pr.pool.Name(), "", fmt.Sprintf(
		"%s stopped reporting, and %s HAProxy may still be serving: %s %s until %s at the latest", strings.Join(w.nodes, ", "),
		text.Plural(len(w.nodes), "its", "their"),
		text.FirstNames(w.droplets), text.Plural(len(w.droplets), "drains", "drain"), w.until.UTC().Format("15:04:05Z")))
	raised.Fix = text.UnresponsiveFix(pr.view.State, w.nodes)
	raised.Parameters = map[string]string{condition.ParameterNodes: strings.Join(w.nodes, ",")}
}

// assetGrace is how long after a droplet's last page browsers may still request that page's assets.
const assetGrace = 3 * time.Second

// awaitsAssetRequests reports whether a droplet of a replaced image has only just begun to drain. No other droplet may have its assets.
func (pr *poolReconciler) awaitsAssetRequests(m *draft.Droplet) bool {
	pool, st := pr.pool.Stored(), pr.view.State
	if !pool.KeepsClientsOnGeneration() || m.Served.IsZero() {
		return false
	}
	own, latest := st.ContainerOf(pool, m.Droplet), pool.Template.Container
	hasOwnAssets := own != nil && latest != nil && own.Digest != latest.Digest
	return hasOwnAssets && pr.notes.WaitUntil(pr.view.RecordedTime(m.Since).Add(assetGrace))
}
