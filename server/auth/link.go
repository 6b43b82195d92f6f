package auth

import (
	"fmt"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
)

// CheckLink returns an error if a pool's source changes, and the caller is no admin. A link shares secrets.
func (i *Identity) CheckLink(before, after string) error {
	if before == after || i.IsAdmin() {
		return nil
	}
	return errNotGranted(i, "template.container.from", "have an admin link or unlink the pool")
}

// CheckRelease returns an error if a release reaches a linked pool that the caller's role does not cover.
func (i *Identity) CheckRelease(linked string) error {
	if i.Covers(linked) {
		return nil
	}
	return errNotGranted(i, "a release that other pools share", "use a token with --pool for each linked pool")
}

// CheckPromotion returns an error unless the caller may read the pool whose image it promotes. The error is the same if that pool does
// not exist.
func (i *Identity) CheckPromotion(source string) error {
	if i.Covers(source) {
		return nil
	}
	e := denied(i, api.ReasonPoolNotGranted,
		fmt.Sprintf("%s may only access %s, and so cannot promote the image of %q", i.Name, poolList(i.Pools), source))
	e.Metadata["fix"] = "use a token with --pool for both pools"
	e.Claim = api.NothingChanged
	return e
}

// CheckMaintenance returns an error unless the caller's role covers all pools that are linked with one whose maintenance it changes.
func (i *Identity) CheckMaintenance(linked []*inventory.Pool) error {
	for _, p := range linked {
		if !i.Covers(p.Name) {
			return errNotGranted(i, "the maintenance of a pool that is linked with other pools", "use a token with --pool for each linked pool")
		}
	}
	return nil
}

// CheckMaintenanceOf returns an error unless the caller began a maintenance, or is an admin.
func (i *Identity) CheckMaintenanceOf(m *inventory.ManualMaintenance) error {
	if m.By == i.Name || i.IsAdmin() {
		return nil
	}
	return errNotGranted(i, "the maintenance "+m.String(), "ask "+m.By+" or an admin to end it")
}

// CheckRestoredMaintenance returns an error unless the caller is an admin, because a backup can name any caller.
func (i *Identity) CheckRestoredMaintenance() error {
	if i.IsAdmin() {
		return nil
	}
	return errNotGranted(i, "maintenance through a backup", "have an admin restore it")
}
