package observe

import (
	"cmp"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// notAtDigitalOcean is the reason for rejecting the import of an unknown ID.
const notAtDigitalOcean = "not found at DigitalOcean"

// ImportRejection returns the event type and reason if a droplet cannot be imported, and otherwise empty values.
func (v *View) ImportRejection(id int64) (kind inventory.EventType, why string) {
	tagging, known := v.Tagging(id), v.Lookup(id)
	addresses := known.Droplet
	if v.IsListed(id) {
		addresses = *v.List.Find(id)
	}
	node := v.State.LoadBalancer(id, addresses.PrivateIPv4, addresses.PublicIPv4)
	switch {
	case node != "":
		return condition.ImportRefused, "it is load balancer " + node + " of this cluster"
	case tagging.NeedsConfirmation:
		return condition.ImportUnconfirmed, tagging.Rejection
	case tagging.Rejection != "" || known.Result == NotFound:
		return condition.ImportRefused, cmp.Or(tagging.Rejection, notAtDigitalOcean)
	}
	return "", ""
}

// importedStrays returns the pending imports that the list does not show yet.
func (v surveyor) importedStrays(pools []*Pool) (strays []Stray) {
	for _, pool := range pools {
		for _, id := range pool.Record.Import {
			if rejection, _ := v.ImportRejection(id); rejection != "" || pool.IsQuarantined || v.RecordOf(id) != "" || v.IsListed(id) {
				continue
			}
			c := v.Lookup(id).Droplet
			c.ID = id
			strays = append(strays, Stray{State: Importing, Droplet: &c, IsBilled: true, pool: pool.Record.Name})
		}
	}
	return strays
}
