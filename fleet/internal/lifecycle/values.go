package lifecycle

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/internal/text"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// A value that a response omits changes nothing, and one that the record lacks is stored immediately. A changed value needs a GET that is
// newer than the list. If one list changes many droplets of a pool, an operator decides.

// publicAfter is the age at which a droplet without a private address is reached at its public one. The API may report the former late.
const publicAfter = 10 * time.Minute

// compareWithList compares a record with its list entry.
func (pr *poolReconciler) compareWithList(m *draft.Droplet, c *cloud.Droplet) {
	fillGaps(pr.pool, m, c)
	found := pr.view.FoundSinceList(c.ID)
	if found != nil {
		fillGaps(pr.pool, m, found)
	}
	drifts := driftsOf(m.Droplet, c, pr.pool.Healing)
	switch {
	case len(changes(m.Droplet, c)) > 0, pr.view.IsRepairing() && len(drifts) > 0:
		pr.listed.changes = append(pr.listed.changes, change{m, c})
	case m.Phase == inventory.Serving && m.PrivateIPv4.IsValid() && !c.PrivateIPv4.IsValid():
		pr.listed.unaddressed = append(pr.listed.unaddressed, m.Name)
	case c.Status == "active" && !observe.HasAddress(m.Droplet) && found == nil:
		pr.calls.Get(c.ID, pr.view.List.Sent) // the list may lag
	}
	if c.Problem != "" {
		pr.listed.invalid = append(pr.listed.invalid, invalidEntry{c, m.Name, c.Problem, "keeping its last known values"})
	} else if c.Pool == "" {
		pr.notes.AddCondition("untagged "+m.Name, condition.DropletUntagged, m.Pool, m.Name, "restoring its missing pool tag at DigitalOcean")
		// An earlier list may lack the new tag.
		if tagging := pr.view.Tagging(c.ID); !tagging.IsDone || pr.view.List.Sent.After(tagging.Sent.Add(pr.view.Settings.ListLag)) {
			pr.calls.Tag(cloud.AdoptRequest{ID: c.ID, Pool: m.Pool})
		}
	}
	if m.Phase == inventory.Serving {
		pr.listed.drifts = append(pr.listed.drifts, drifts...)
	}
}

// fillGaps stores values that the record lacks. It avoids needless writes, because each makes every node render the droplet again.
func fillGaps(p *draft.Proposal, m *draft.Droplet, c *cloud.Droplet) {
	if needsPrices(p.View, m.Droplet, c) {
		p.Notes.RequestPrices()
	}

	fillStatus(p, m, c)
	fillAddresses(p, m, c)
	fillPrice(p, m, c)
	fillPlacement(p, m, c)
}

// needsPrices reports whether a droplet's price suggests that the known list prices are outdated.
func needsPrices(view *observe.View, d *inventory.Droplet, c *cloud.Droplet) bool {
	if c.PriceHourly <= 0 || view.IsListPrice(c) {
		return false
	}
	return c.PriceHourly != d.PriceHourly || c.Created.After(view.Sizes().ListedAt)
}

func fillStatus(p *draft.Proposal, m *draft.Droplet, c *cloud.Droplet) {
	isProvisional := m.Status == "" || m.Status == "new"
	isChanged := c.Status != "" && c.Status != m.Status
	if isProvisional && isChanged {
		p.Edit(m).Status = c.Status
	}
	if m.Active.IsZero() && c.Status == "active" {
		p.Edit(m).Active = p.View.Now
	}
}

func fillAddresses(p *draft.Proposal, m *draft.Droplet, c *cloud.Droplet) {
	// A private address would move the droplet in HAProxy, so it is a change and no gap.
	servesPublicly := m.Phase == inventory.Serving && m.PublicIPv4.IsValid()
	if isGap(m.PrivateIPv4, c.PrivateIPv4) && !servesPublicly {
		p.Edit(m).PrivateIPv4 = c.PrivateIPv4
	}

	// HAProxy would use a public address that is stored before the private one.
	mayStorePublic := m.PrivateIPv4.IsValid() || isPublicAddressDue(p.View, c)
	if isGap(m.PublicIPv4, c.PublicIPv4) && mayStorePublic {
		p.Edit(m).PublicIPv4 = c.PublicIPv4
	}

	if isGap(m.PublicIPv6, c.PublicIPv6) {
		p.Edit(m).PublicIPv6 = c.PublicIPv6
	}
}

// isGap reports whether the cloud has an address that the record lacks.
func isGap(stored, reported netip.Addr) bool { return !stored.IsValid() && reported.IsValid() }

// fillPrice stores a droplet's first price, or a later one that the list of sizes confirms.
func fillPrice(p *draft.Proposal, m *draft.Droplet, c *cloud.Droplet) {
	if c.PriceHourly <= 0 || c.PriceHourly == m.PriceHourly {
		return
	}
	if m.PriceHourly == 0 || p.View.IsListPrice(c) {
		p.Edit(m).PriceHourly = c.PriceHourly
	}
}

func fillPlacement(p *draft.Proposal, m *draft.Droplet, c *cloud.Droplet) {
	if m.Region == "" && c.Region != "" {
		p.Edit(m).Region = c.Region
	}
	if m.Size == "" && c.Size != "" {
		p.Edit(m).Size = c.Size
	}
	if m.Image == "" && c.Image != "" {
		p.Edit(m).Image = c.Image
	}
}

// isPublicAddressDue reports whether the API has had the time to report a private address.
func isPublicAddressDue(view *observe.View, c *cloud.Droplet) bool {
	return !c.Created.IsZero() && !view.IsRecent(c.Created, publicAfter)
}

// changes describes how the cloud's values differ from a record.
func changes(d *inventory.Droplet, c *cloud.Droplet) (all []string) {
	add := func(what, was, is string) {
		all = append(all, fmt.Sprintf("%s %s instead of %s", what, is, cmp.Or(was, "none")))
	}
	if c.Status != "" && c.Status != "new" && c.Status != d.Status && d.Status != "" && d.Status != "new" {
		add("status", d.Status, c.Status)
	}
	if c.PrivateIPv4.IsValid() && c.PrivateIPv4 != d.PrivateIPv4 {
		add("private address", text.Address(d.PrivateIPv4), c.PrivateIPv4.String())
	}
	if c.PublicIPv4.IsValid() && d.PublicIPv4.IsValid() && c.PublicIPv4 != d.PublicIPv4 {
		add("public address", d.PublicIPv4.String(), c.PublicIPv4.String())
	}
	if c.PublicIPv6.IsValid() && d.PublicIPv6.IsValid() && c.PublicIPv6 != d.PublicIPv6 {
		add("public IPv6 address", d.PublicIPv6.String(), c.PublicIPv6.String())
	}
	if c.PriceHourly > 0 && d.PriceHourly > 0 && c.PriceHourly != d.PriceHourly {
		add("price", d.PriceHourly.String(), c.PriceHourly.String())
	}
	return all
}

// change is a droplet whose list entry differs from its record.
type change struct {
	droplet *draft.Droplet
	listed  *cloud.Droplet
}

// applyChanges stores the changed values that a GET confirms, once all droplets have been compared.
func (pr *poolReconciler) applyChanges() {
	p := pr.pool
	pr.reportDrifts()
	if n := len(pr.listed.unaddressed); n > 0 {
		slices.Sort(pr.listed.unaddressed)
		pr.notes.AddCondition("unaddressed "+p.Name(), condition.DropletUnaddressed, p.Name(), "", fmt.Sprintf(
			"DigitalOcean's list omits the private addresses of %s: HAProxy keeps the last known addresses", text.FirstNames(pr.listed.unaddressed)))
	}
	all := len(p.Droplets()) + p.Steady().Len()
	most := max(1, all/10)
	var serving []change
	for _, c := range pr.listed.changes {
		if c.droplet.Phase == inventory.Serving {
			serving = append(serving, c)
		}
	}
	if len(serving) > most && !pr.view.IsRepairing() {
		holdChanges(p.Pool, serving, all)
		pr.listed.changes = slices.DeleteFunc(pr.listed.changes, func(c change) bool { return c.droplet.Phase == inventory.Serving })
	}
	for _, c := range pr.listed.changes {
		m := c.droplet
		if found := pr.view.FoundSinceList(m.ID); found != nil {
			accept(p, m, found, pr.view.IsRepairing())
		} else {
			pr.calls.Get(m.ID, pr.view.List.Sent)
		}
	}
}

// holdChanges reports that the list changed for too many serving droplets.
func holdChanges(p *draft.Pool, serving []change, all int) {
	first := slices.MinFunc(serving, func(a, b change) int {
		return cmp.Compare(a.droplet.Name, b.droplet.Name)
	})
	d := first.droplet.Droplet
	p.Notes.AddPoolCondition("changed "+p.Name(), condition.FleetHeld, p.Name(), fmt.Sprintf(
		"DigitalOcean's list changed for %d of %d droplets simultaneously (for %s, the %s): the changes are not applied",
		len(serving), all, d.Name, strings.Join(changes(d, first.listed), ", the "))).Fix =
		"if the changes are correct, accept them with `doproxy verify --repair`"
}

// accept stores the values of a GET. Size and region were chosen by doproxy, and change only in a repair.
func accept(p *draft.Proposal, m *draft.Droplet, c *cloud.Droplet, repair bool) {
	next := *m.Droplet
	if c.Status != "" && c.Status != "new" {
		next.Status = c.Status
	}
	if c.PrivateIPv4.IsValid() {
		next.PrivateIPv4 = c.PrivateIPv4
	}
	if c.PublicIPv4.IsValid() {
		next.PublicIPv4 = c.PublicIPv4
	}
	if c.PublicIPv6.IsValid() {
		next.PublicIPv6 = c.PublicIPv6
	}
	if c.PriceHourly > 0 {
		next.PriceHourly = c.PriceHourly
	}
	if repair {
		next.Size, next.Region = cmp.Or(c.Size, next.Size), cmp.Or(c.Region, next.Region)
	}
	if len(changes(m.Droplet, c)) > 0 || next.Size != m.Size || next.Region != m.Region {
		*p.Edit(m) = next
	}
}

// findInList compares a droplet with its list entry, or marks it as missing.
func (pr *poolReconciler) findInList(m *draft.Droplet) {
	if m.Phase == inventory.Deleting || pr.view.List == nil {
		return
	}
	c := pr.view.List.Find(m.ID)
	if found := pr.view.FoundSinceList(m.ID); m.Phase == inventory.Booting && found != nil {
		fillGaps(pr.pool, m, found)
	}
	switch {
	case m.State() == observe.Gone:
	case c != nil:
		if m.Phase != inventory.Draining && pr.view.List.Sent.After(pr.view.RecordedTime(m.Since)) {
			pr.compareWithList(m, c)
		}
		return
	case !pr.view.ShouldBeListed(m.Droplet):
		return
	}
	pr.listed.missing = append(pr.listed.missing, m)
}
