package fleet

import (
	"context"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/fleet/internal/calls"
	"github.com/doproxy/doproxy/inventory"
)

// calls returns the calls of a decision that depend on no write.
func (c *controller) calls(s *inventory.State, d Decision) (all []control.Call) {
	f := c.facts
	causes := c.deleteCauses(s, d.Deletes)
	for _, id := range d.Deletes {
		call := control.NewCallFor("delete droplet", id, f.StartDelete, c.sendDelete, retryEarlyNotFound(c, itself, f.EndDelete), "id", id)
		call.Cause, call.Share = causes[id], calls.ShareDeletes
		all = append(all, call)
	}
	for _, step := range d.BatchSteps {
		all = append(all, c.batchStep(s, step))
	}
	for _, id := range d.Gets {
		call := control.NewCallFor("get droplet", id, f.StartGet, c.Cloud.Get, retryEarlyNotFound(c, itself, f.EndGet), "id", id)
		call.Share = calls.ShareGets
		all = append(all, call)
	}
	for _, a := range d.Adopts {
		call := control.NewCallFor("tag droplet", a, f.StartAdopt, c.sendAdopt, retryEarlyNotFound(c, taggedID, f.EndAdopt),
			"id", a.ID, "pool", a.Pool)
		call.Share, call.Requests = calls.ShareTags, calls.RequestsPerTag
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

// create returns the call that creates recorded droplets. It outlives the term, because cancelling it would leave the next leader with
// an unknown outcome.
func (c *controller) create(g Group, x Create) control.Call {
	begin := func(x Create, now time.Time) {
		for _, w := range g.Writes {
			if w.Droplet != nil && !w.Delete && !w.Droplet.Asked.IsZero() {
				c.facts.ExpectRecord(w.Droplet)
			}
		}
		c.facts.StartCreate(x, now)
	}
	call := control.NewCallFor("create droplets", x, begin, c.sendCreate, c.facts.EndCreate, "pool", x.Pool, "names", x.Names)
	call.Asked, call.Timeout, call.OutlivesTerm = x.Asked, c.Settings.CreateTimeout, true
	call.Cause = createCause(g.Writes, x)
	call.IsReportedByPlan = true
	return call
}

// createCause returns the cause that all droplets of a call share, or nil.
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

// deleteCauses returns the requests that caused deletions, by droplet ID.
func (c *controller) deleteCauses(s *inventory.State, ids []int64) map[int64]*inventory.Cause {
	if len(ids) == 0 {
		return nil
	}
	causes, view := map[int64]*inventory.Cause{}, c.view(time.Time{})
	for _, id := range ids {
		d := s.Droplets.Get(view.RecordOf(id))
		if d != nil && (d.ReasonType == inventory.ReasonRemoved || d.ReasonType == inventory.ReasonSurplus) {
			causes[id] = d.Cause
		}
	}
	return causes
}

// tagBatch returns the call that tags the droplets of a recorded batch.
func (c *controller) tagBatch(s *inventory.State, b *inventory.DeleteBatch) control.Call {
	call := control.NewCallFor("tag droplets to delete", b, c.facts.StartTagBatch, c.sendTagBatch, c.facts.EndTagBatch,
		"batch", b.Name, "droplets", len(b.IDs))
	call.Asked, call.Timeout, call.Cause = b.Requested, calls.BatchTimeout, c.batchCause(s, b)
	return call
}

// batchStep returns the call that deletes a batch's droplets or its tag.
func (c *controller) batchStep(s *inventory.State, step BatchStep) control.Call {
	b, f := step.Batch, c.facts
	call := control.NewCallFor("delete tag", b, f.StartUntagBatch, c.sendUntagBatch, f.EndUntagBatch, "batch", b.Name)
	if step.Delete {
		start := func(b *inventory.DeleteBatch, now time.Time) { f.StartDeleteBatch(b, c.Settings.ListLag, now) }
		call = control.NewCallFor("delete droplets", b, start, c.sendDeleteBatch, f.EndDeleteBatch,
			"batch", b.Name, "ids", b.IDs)
		call.Timeout, call.Cause = calls.BatchTimeout, c.batchCause(s, b)
	}
	return call
}

// batchCause returns the cause that all droplets of a batch share, or nil.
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
	return c.Cloud.Create(ctx, cloud.CreateRequest{
		Names: x.Names, Pool: x.Pool, Template: x.Template, Generation: x.Generation, TemplateHash: x.TemplateHash,
	})
}

func itself(id int64) int64               { return id }
func taggedID(a cloud.AdoptRequest) int64 { return a.ID }
