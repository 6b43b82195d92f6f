package observe

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/internal/text"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// stuckAfter is how long a droplet may be Deleting before that is a difference.
const stuckAfter = 10 * time.Minute

// maxDifferences keeps the leader's report within the size of a record. A final entry counts the rest.
const maxDifferences = 500

// IsVerifyPending reports whether an operator waits for a verification.
func (v *View) IsVerifyPending() bool {
	asked := v.State.Verify
	return asked != nil && asked.ID == v.Verification.ID && !v.Verification.IsDone
}

// Differences implements fleet.Differences.
func Differences(v *View) []inventory.Difference {
	if v.List == nil {
		return nil
	}
	c := comparison{View: v, list: v.List, recorded: v.facts.recordedIDs(v.State)}
	if len(c.list.All) == 0 {
		for _, droplet := range v.facts.droplets {
			lookup := &droplet.lookup
			c.tagLost = c.tagLost || lookup.Result == Untagged || lookup.Result == Retagged
		}
	}
	for d := range v.State.Droplets.Values() {
		c.compareRecord(d)
	}
	for i := range c.list.All {
		c.compareListed(&c.list.All[i])
	}
	for key, why := range v.State.Unreadable {
		c.addf(condition.RecordUnreadable, key, "%s", why)
	}
	slices.SortFunc(c.out, func(a, b inventory.Difference) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Message, b.Message))
	})
	if more := len(c.out) - maxDifferences; more > 0 {
		c.out = c.out[:maxDifferences]
		c.addf(condition.MoreDifferences, strconv.Itoa(more), "further differences are not shown")
	}
	return c.out
}

// comparison collects the differences between the inventory and the list.
type comparison struct {
	*View

	list     *List
	recorded map[int64]string
	tagLost  bool // a GET has shown that the list is empty because the tag is gone
	out      []inventory.Difference
}

func (c *comparison) addf(kind inventory.EventType, subject, format string, args ...any) {
	c.out = append(c.out, inventory.Difference{Kind: kind, Subject: subject, Message: fmt.Sprintf(format, args...)})
}

// compareRecord compares a record with the cloud's list.
func (c *comparison) compareRecord(d *inventory.Droplet) {
	if c.State.Pools.Get(d.Pool) == nil {
		c.addf(condition.PoolMissing, d.Name, "is recorded in pool %s, which has no record", d.Pool)
	}
	if d.ID == 0 {
		return
	}
	seen := c.list.byID[d.ID]
	switch {
	case d.Phase == inventory.Deleting:
		if took := c.Now.Sub(c.RecordedTime(d.Since)); took > stuckAfter && !d.IsRestorable() {
			c.addf(condition.DropletDeleting, d.Name, "id %d has been pending deletion for %s", d.ID, took.Round(time.Minute))
		}
	case seen != nil:
		c.compareValues(d, seen)
	case c.ShouldBeListed(d):
		switch state := c.Lookup(d.ID).Result; {
		case state == Untagged, state == Retagged, c.tagLost && state != NotFound:
			c.addf(condition.DropletUntagged, d.Name, "id %d exists at DigitalOcean without the cluster's tag", d.ID)
		case state == Found:
			c.addf(condition.DropletMissing, d.Name, "id %d is recorded as %s and exists, but is missing from DigitalOcean's list", d.ID, d.Phase)
		default:
			c.addf(condition.DropletMissing, d.Name, "id %d is recorded as %s but missing from DigitalOcean's list", d.ID, d.Phase)
		}
	}
}

// compareValues compares a record with the droplet of its ID.
func (c *comparison) compareValues(d *inventory.Droplet, seen *cloud.Droplet) {
	if seen.Name != d.Name {
		c.addf(condition.DropletRenamed, d.Name, "id %d is named %s at DigitalOcean", d.ID, seen.Name)
	}
	if !c.list.Sent.After(c.RecordedTime(d.Since)) {
		return // the record is newer
	}
	var parts []string
	differ := func(what string, recorded, listed string) {
		if listed != "" && recorded != "" && recorded != listed { // an unknown value is no difference
			parts = append(parts, fmt.Sprintf("%s %s in the inventory, %s at DigitalOcean", what, recorded, listed))
		}
	}
	if seen.Pool == "" && seen.Problem == "" {
		c.addf(condition.DropletUntagged, d.Name, "id %d has no pool tag at DigitalOcean but is recorded in pool %s", d.ID, d.Pool)
	}
	if seen.Problem != "" {
		c.addf(condition.DropletInvalid, d.Name, "DigitalOcean returned invalid data for id %d: %s", d.ID, seen.Problem)
	}
	if off := seen.Status == "off" || seen.Status == "archive"; off && d.Phase == inventory.Serving {
		c.addf(condition.DropletOff, d.Name, "id %d is recorded as serving but powered off at DigitalOcean", d.ID)
	}
	differ("pool", d.Pool, seen.Pool)
	differ("size", d.Size, seen.Size)
	differ("region", d.Region, seen.Region)
	differ("private address", text.Address(d.PrivateIPv4), text.Address(seen.PrivateIPv4))
	differ("public address", text.Address(d.PublicIPv4), text.Address(seen.PublicIPv4))
	differ("public IPv6 address", text.Address(d.PublicIPv6), text.Address(seen.PublicIPv6))
	if len(parts) > 0 {
		c.addf(condition.DropletChanged, d.Name, "id %d: %s", d.ID, strings.Join(parts, "; "))
	}
}

// compareListed looks up the record of a listed droplet.
func (c *comparison) compareListed(seen *cloud.Droplet) {
	if _, ok := c.recorded[seen.ID]; ok || c.Lookup(seen.ID).Result == NotFound {
		return
	}
	d := c.State.Droplets.Get(seen.Name)
	first := c.list.byName[seen.Name]
	switch {
	case seen.Problem != "":
		c.addf(condition.DropletInvalid, seen.Name, "DigitalOcean returned invalid data for id %d: %s", seen.ID, seen.Problem)
	case seen.Pool == "":
		c.addf(condition.PoolUnknown, seen.Name, "id %d has the cluster's tag but no pool tag", seen.ID)
	case c.State.Pools.Get(seen.Pool) == nil:
		c.addf(condition.PoolUnknown, seen.Name, "id %d is tagged with pool %s, which has no record", seen.ID, seen.Pool)
	case d != nil && d.ID != 0:
		c.addf(condition.DropletDuplicate, seen.Name, "id %d has the same name as the recorded droplet with id %d", seen.ID, d.ID)
	case first != seen.ID:
		c.addf(condition.DropletDuplicate, seen.Name, "id %d has the same name as id %d", seen.ID, first)
	case d != nil && d.Pool == seen.Pool: // the next plan records its ID
	case seen.Created.IsZero() || c.list.Sent.After(seen.Created.Add(c.Settings.ListLag)):
		c.addf(condition.DropletUnrecorded, seen.Name, "id %d of pool %s has no record", seen.ID, seen.Pool)
	}
}
