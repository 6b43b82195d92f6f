package fleet

import (
	"context"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/inventory"
)

// calls are those of a decision that depend on no write.
func (c *controller) calls(s *inventory.State, d Decision) (all []control.Call) {
	f := c.facts
	causes := c.deleteCauses(s, d.Deletes)
	for _, id := range d.Deletes {
		call := control.NewCallFor("delete droplet", id, f.StartDelete, c.sendDelete, doubtNotFound(c, itself, f.EndDelete), "id", id)
		call.Cause, call.Share = causes[id], shareDeletes
		all = append(all, call)
	}
	for _, step := range d.BatchSteps {
		all = append(all, c.batchStep(s, step))
	}
	for _, id := range d.Gets {
		call := control.NewCallFor("get droplet", id, f.StartGet, c.Cloud.Get, doubtNotFound(c, itself, f.EndGet), "id", id)
		call.Share = shareGets
		all = append(all, call)
	}
	for _, a := range d.Adopts {
		call := control.NewCallFor("tag droplet", a, f.StartAdopt, c.sendAdopt, doubtNotFound(c, taggedID, f.EndAdopt),
			"id", a.ID, "pool", a.Pool)
		call.Share, call.Requests = shareTags, requestsPerTag
		all = append(all, call)
	}
	for _, id := range d.PowerOns {
		all = append(all, control.NewCallFor("power on droplet", id, f.StartPowerOn, c.sendPowerOn, f.EndPowerOn, "id", id))
	}
	if d.List {
		all = append(all, control.NewCall("list droplets", f.StartList, c.Cloud.List, c.endList))
	}
	if d.Prices && c.Sizes != nil {
		all = append(all, control.NewCall("list prices", f.StartPrices, c.Sizes.Sizes, f.EndPrices))
	}
	if d.SSHKeys && c.SSHKeys != nil {
		all = append(all, control.NewCall("list SSH keys", f.StartSSHKeys, c.SSHKeys.SSHKeys, f.EndSSHKeys))
	}
	return all
}

// create is the call that makes droplets whose names are on record. The next leader
// would have to wait until it is sure what became of it.
func (c *controller) create(g Group, x Create) control.Call {
	begin := func(x Create, now time.Time) {
		c.facts.noteAsked(g.Writes)
		c.facts.StartCreate(x, now)
	}
	call := control.NewCallFor("create droplets", x, begin, c.sendCreate, c.facts.EndCreate, "pool", x.Pool, "names", x.Names)
	call.Asked, call.Timeout, call.OutlivesTerm = x.Asked, c.Settings.CreateTimeout, true
	call.Cause = createCause(g.Writes, x)
	return call
}

// createCause returns the cause that all droplets of a call have in common, by the records that are written before it; nil if they
// have none, or several.
func createCause(writes []Write, x Create) (cause *inventory.Cause) {
	for _, w := range writes {
		switch d := w.Droplet; {
		case d == nil || !slices.Contains(x.Names, d.Name):
		case d.Cause == nil, cause != nil && *cause != *d.Cause:
			return nil
		default:
			cause = d.Cause
		}
	}
	return cause
}

// deleteCauses returns for whom droplets are deleted, by their ids.
func (c *controller) deleteCauses(s *inventory.State, ids []int64) map[int64]*inventory.Cause {
	causes := map[int64]*inventory.Cause{}
	for _, id := range ids {
		d := s.Droplets.Get(c.facts.resting.names[id])
		if d != nil && (d.ReasonType == inventory.ReasonRemoved || d.ReasonType == inventory.ReasonSurplus) {
			causes[id] = d.Cause
		}
	}
	return causes
}

// tagBatch is the call that tags the droplets of a batch whose record is written.
func (c *controller) tagBatch(s *inventory.State, b *inventory.DeleteBatch) control.Call {
	call := control.NewCallFor("tag droplets to delete", b, c.facts.StartTagBatch, c.sendTagBatch, c.facts.EndTagBatch,
		"batch", b.Name, "droplets", len(b.IDs))
	call.Asked, call.Timeout, call.Cause = b.Requested, batchTimeout, c.batchCause(s, b)
	return call
}

// batchStep is the call that deletes the droplets of a batch, or its tag.
func (c *controller) batchStep(s *inventory.State, step BatchStep) control.Call {
	b, f := step.Batch, c.facts
	call := control.NewCallFor("delete tag", b, f.StartUntagBatch, c.sendUntagBatch, f.EndUntagBatch, "batch", b.Name)
	if step.Delete {
		start := func(b *inventory.DeleteBatch, now time.Time) { f.StartDeleteBatch(b, c.Settings.ListLag, now) }
		call = control.NewCallFor("delete droplets", b, start, c.sendDeleteBatch, f.EndDeleteBatch,
			"batch", b.Name, "ids", b.IDs)
		call.Timeout, call.Cause = batchTimeout, c.batchCause(s, b)
	}
	return call
}

// batchCause returns for whom the droplets of a batch are deleted, if that is one request for all.
func (c *controller) batchCause(s *inventory.State, b *inventory.DeleteBatch) (cause *inventory.Cause) {
	causes := c.deleteCauses(s, b.IDs)
	for _, id := range b.IDs {
		switch one := causes[id]; {
		case one == nil, cause != nil && cause.RequestID != one.RequestID:
			return nil
		default:
			cause = one
		}
	}
	return cause
}

func (c *controller) sendTagBatch(ctx context.Context, b *inventory.DeleteBatch) (control.None, error) {
	return control.None{}, c.Batches.TagBatch(ctx, b.Name, b.IDs)
}

func (c *controller) sendDeleteBatch(ctx context.Context, b *inventory.DeleteBatch) (control.None, error) {
	return control.None{}, c.Batches.DeleteBatch(ctx, b.Name, b.IDs)
}

func (c *controller) sendUntagBatch(ctx context.Context, b *inventory.DeleteBatch) (control.None, error) {
	return control.None{}, c.Batches.UntagBatch(ctx, b.Name)
}

func (c *controller) endList(a control.Answer[[]cloud.Droplet]) {
	c.listError = ""
	if a.Err != nil {
		c.listError = a.Err.Error()
	}
	c.facts.EndList(a)
}

func (c *controller) sendDelete(ctx context.Context, id int64) (control.None, error) {
	return control.None{}, c.Cloud.Delete(ctx, id)
}

func (c *controller) sendPowerOn(ctx context.Context, id int64) (control.None, error) {
	return control.None{}, c.Cloud.PowerOn(ctx, id)
}

func (c *controller) sendAdopt(ctx context.Context, a cloud.AdoptRequest) (control.None, error) {
	return control.None{}, c.Cloud.Adopt(ctx, a)
}

func (c *controller) sendCreate(ctx context.Context, x Create) ([]cloud.Droplet, error) {
	return c.Cloud.Create(ctx, cloud.CreateRequest{Names: x.Names, Pool: x.Pool, Template: x.Template})
}
