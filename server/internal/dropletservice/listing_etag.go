package dropletservice

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
)

// listingETag returns the etag of the caller's droplets. It has a part per pool, so that a change in one pool does not fail a delete
// in another.
func listingETag(own *inventory.State) string {
	var parts []string
	for _, d := range own.SortedDroplets() {
		if at := len(parts) - 1; at < 0 || parts[at] != d.Pool {
			parts = append(parts, d.Pool)
		}
	}
	for i, pool := range parts {
		parts[i] = listingPart(own, pool)
	}
	return cmp.Or(strings.Join(parts, "."), "none")
}

// listingPart hashes a pool's droplet list. It changes exactly when an index could refer to a different droplet.
func listingPart(own *inventory.State, pool string) string {
	name, list := sha256.Sum256([]byte(pool)), sha256.New()
	for _, d := range own.PoolDroplets(pool) {
		fmt.Fprintf(list, "%s %d\n", d.Name, d.ID)
	}
	return hex.EncodeToString(name[:4]) + hex.EncodeToString(list.Sum(nil)[:8])
}

// checkListing returns an error if a named droplet's pool changed since the etag was read. Earlier versions' etags cover all pools.
func checkListing(st, own *inventory.State, refs []api.DropletRef, etag string) error {
	if etag == "" || etag == st.ETag() {
		return nil
	}
	parts := strings.Split(etag, ".")
	for _, ref := range refs {
		pool := ref.Pool
		if d := find(own, ref); d != nil {
			pool = d.Pool
		}
		if !slices.Contains(parts, listingPart(own, pool)) {
			return inventoryChanged(listingETag(own))
		}
	}
	return nil
}
