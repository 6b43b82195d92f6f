package lifecycle

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// drift is a change that was made to a serving droplet outside doproxy. fix is empty if doproxy repairs it.
type drift struct {
	kind                      inventory.EventType
	droplet, description, fix string
}

// driftsOf compares a record with the cloud's droplet. policy must have its defaults.
func driftsOf(d *inventory.Droplet, c *cloud.Droplet, policy inventory.Healing) (all []drift) {
	add := func(kind inventory.EventType, fix, format string, args ...any) {
		all = append(all, drift{kind, d.Name, fmt.Sprintf(format, args...), fix})
	}
	const keep = "accept the change with `doproxy verify --repair`"
	const off = "is powered off at DigitalOcean"
	switch {
	case c.Status != "off" && c.Status != "archive":
	case c.Status == "archive" || policy.IsOff || d.Protected || policy.PoweredOff == inventory.ActionNone:
		add(condition.DropletOff, "power it on", off)
	case policy.PoweredOff == inventory.ActionReplace:
		add(condition.DropletOff, "", off+" and will be replaced")
	default:
		add(condition.DropletOff, "", off+": it will be powered on once, and replaced if it stays down")
	}
	if c.Size != "" && d.Size != "" && c.Size != d.Size {
		add(condition.DropletResized, keep, "has size %s at DigitalOcean but %s in the inventory", c.Size, d.Size)
	}
	if c.Region != "" && d.Region != "" && c.Region != d.Region {
		add(condition.DropletMoved, keep, "is in region %s at DigitalOcean but %s in the inventory", c.Region, d.Region)
	}
	if c.Pool != "" && c.Pool != d.Pool {
		add(condition.DropletRetagged, "remove that tag", "has the tag of pool %s at DigitalOcean", c.Pool)
	}
	return all
}

// reportDrifts reports each drift, or all in one condition if they are many.
func (pr *poolReconciler) reportDrifts() {
	p := pr.pool
	slices.SortFunc(pr.listed.drifts, func(a, b drift) int {
		return cmp.Or(cmp.Compare(a.droplet, b.droplet), cmp.Compare(a.description, b.description))
	})
	if n := len(pr.listed.drifts); n > maxConditions {
		pr.notes.AddPoolCondition("drift "+p.Name(), pr.listed.drifts[0].kind, p.Name(), fmt.Sprintf(
			"%d droplets have drifted; for example, %s %s",
			n, pr.listed.drifts[0].droplet, pr.listed.drifts[0].description)).Fix = "`doproxy verify` lists them"
		return
	}
	for _, d := range pr.listed.drifts {
		n := pr.notes.AddCondition(string(d.kind)+" "+d.droplet, d.kind, p.Name(), d.droplet, d.droplet+" "+d.description)
		if d.fix != "" {
			n.Fix = d.fix + ", or " + replaceWith(d.droplet)
		}
	}
}

// replaceWith explains how to replace a droplet manually.
func replaceWith(droplet string) string {
	return "replace it with `doproxy droplet delete " + droplet + "` and `doproxy droplet create`"
}

// maxConditions limits the per-droplet conditions of one kind.
const maxConditions = 10

// invalidEntry is a listed droplet with impossible values.
type invalidEntry struct {
	droplet *cloud.Droplet
	name    string // recorded, or the cloud's
	problem string
	outcome string
}

// reportInvalidEntries reports list entries that have impossible values or no ID.
func (rc *reconciler) reportInvalidEntries(invalid []invalidEntry) {
	for _, pr := range rc.pools {
		invalid = append(invalid, pr.listed.invalid...)
	}
	slices.SortFunc(invalid, func(a, b invalidEntry) int { return cmp.Compare(a.droplet.ID, b.droplet.ID) })
	for i, at := range invalid {
		if i == maxConditions {
			rc.notes.AddCondition("problems", condition.DropletInvalid, "", "", fmt.Sprintf("DigitalOcean returned invalid data for %d more "+
				"droplets", len(invalid)-i))
			break
		}
		c := at.droplet
		rc.notes.AddCondition(fmt.Sprintf("problem %d", c.ID), condition.DropletInvalid, c.Pool, at.name,
			fmt.Sprintf("DigitalOcean returned invalid data for droplet %d (%s): %s: %s", c.ID, c.Name, at.problem, at.outcome))
	}
	if len(rc.fleet.WithoutID) > 0 {
		first := rc.fleet.WithoutID[0]
		rc.notes.AddCondition("problem 0", condition.DropletInvalid, "", "", fmt.Sprintf("ignoring %d entries without an id in DigitalOcean's "+
			"list, the first named %q: %s",
			len(rc.fleet.WithoutID), first.Name, first.Problem))
	}
}
