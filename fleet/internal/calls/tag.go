package calls

import (
	"fmt"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// RestoreTags restores the cluster's tag on a recorded droplet. Its pool tag must still be there, as proof that the ID is not foreign.
// Without a recent lookup, it requests one first.
func (q *Queue) RestoreTags(d *inventory.Droplet, isFresh bool) {
	if tagging := q.view.Tagging(d.ID); tagging.Rejection != "" {
		q.notes.AddCondition("foreign "+d.Name, inventory.EventForeignDroplet, d.Pool, d.Name, fmt.Sprintf(
			"cannot verify that droplet %d, recorded as %s, belongs to this cluster: %s. It will not be tagged or deleted",
			d.ID, d.Name, tagging.Rejection)).Fix = fmt.Sprintf("if it is the right droplet, tag it doproxy-pool:%s at DigitalOcean; otherwise "+
			"`doproxy store delete droplets/%s/%s` removes the record and keeps the droplet", d.Pool, d.Pool, d.Name)
	} else {
		q.notes.AddCondition("untagged "+d.Name, condition.DropletUntagged, d.Pool, d.Name, "restoring its missing tag at DigitalOcean")
	}
	if isFresh {
		q.Tag(cloud.AdoptRequest{ID: d.ID, Pool: d.Pool})
	} else {
		q.Get(d.ID, q.view.List.Sent)
	}
}

// Tag requests that a droplet be tagged, with backoff.
func (q *Queue) Tag(req cloud.AdoptRequest) {
	tagging := q.view.Tagging(req.ID)
	if tagging.Attempts > 0 {
		if q.notes.WaitUntil(tagging.Sent.Add(q.view.Backoff(tagging.Attempts))) {
			return
		}
	}
	switch {
	case q.view.IsBusy(req.ID) || q.view.IsPaused(req.Pool):
	case q.view.IsThrottled():
		q.ReportThrottled()
	default:
		q.Adopts = append(q.Adopts, req)
	}
}
