package digitalocean

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud"
)

// batchPrefix begins the tag of droplets that are deleted together.
const batchPrefix = "doproxy-delete:"

func batchTag(name string) string { return batchPrefix + name }

// A list by tag may lag behind the tagging. It is read again this often, after pauses that begin with the first and double.
const (
	batchListAttempts = 5
	batchListPause    = 500 * time.Millisecond
)

// TagBatch implements cloud.Batches.
func (c *Client) TagBatch(ctx context.Context, name string, ids []int64) error {
	tag := batchTag(name)
	if len(ids) == 0 || len(ids) > cloud.MaxBatch {
		return invalidRequest("%d droplets in one batch: must be 1 to %d", len(ids), cloud.MaxBatch)
	}
	if !c.scopes.has("tag:delete") {
		// A token that cannot delete the tag would leave it for ever. The tag does not exist yet, so the usual answer is 404.
		if err := c.UntagBatch(ctx, name); err != nil {
			return fmt.Errorf("checking whether tags can be deleted: %w: %w", cloud.ErrNoTag, err)
		}
	}
	if err := c.createTag(ctx, tag); err != nil {
		return err
	}
	return c.tagDroplets(ctx, tag, ids)
}

func dropletResources(ids []int64) (all []godo.Resource) {
	for _, id := range ids {
		all = append(all, godo.Resource{ID: strconv.FormatInt(id, 10), Type: godo.DropletResourceType})
	}
	return all
}

func (c *Client) tagDroplets(ctx context.Context, tag string, ids []int64) error {
	for page := range slices.Chunk(ids, cloud.BatchPage) {
		if err := c.applyNewTag(ctx, tag, &godo.TagResourcesRequest{Resources: dropletResources(page)}); err != nil {
			return translate(err, false, "tagging %d droplets with %s", len(page), tag)
		}
	}
	return nil
}

// DeleteBatch implements cloud.Batches.
func (c *Client) DeleteBatch(ctx context.Context, name string, ids []int64) error {
	tag := batchTag(name)
	if err := c.compareBatch(ctx, tag, ids); err != nil {
		if errors.Is(err, cloud.ErrAmbiguous) { // only what is read is unknown: nothing was deleted
			err = &cloud.RefusedError{ID: "not_compared", Message: err.Error()}
		}
		return fmt.Errorf("comparing the droplets with tag %s: %w", tag, err)
	}
	_, err := c.api.Droplets.DeleteByTag(ctx, tag)
	return translate(err, false, "deleting %d droplets by tag %s", len(ids), tag)
}

// UntagBatch implements cloud.Batches.
func (c *Client) UntagBatch(ctx context.Context, name string) error {
	tag := batchTag(name)
	_, err := c.api.Tags.Delete(ctx, tag)
	if err := c.newTags.resolve(tag, translate(err, true, "deleting tag %s", tag)); !errors.Is(err, cloud.ErrNotFound) {
		return err
	}
	return nil
}

// compareBatch returns nil if exactly these droplets have the tag, and all of them are the cluster's. As long as too few
// have it the list may lag, and is read again.
func (c *Client) compareBatch(ctx context.Context, tag string, ids []int64) error {
	pause := batchListPause
	for attempt := 1; ; attempt++ {
		missing, err := c.listBatch(ctx, tag, ids)
		switch {
		case err != nil:
			return err
		case missing == 0:
			return nil
		case attempt == batchListAttempts:
			return batchDiffers("%d of %d droplets do not show the tag", missing, len(ids))
		}
		select {
		case <-time.After(pause):
			pause *= 2
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", cloud.ErrAmbiguous, ctx.Err())
		}
	}
}

func batchDiffers(format string, args ...any) error {
	return &cloud.RefusedError{ID: cloud.BatchDiffers, Message: fmt.Sprintf(format, args...)}
}

// listBatch returns how many of the ids the list by a tag lacks. It reads no more pages once it knows that some are missing.
// The error is a *cloud.RefusedError with the ID BatchDiffers if the list has another droplet.
func (c *Client) listBatch(ctx context.Context, tag string, ids []int64) (missing int, err error) {
	read := entries[droplet](c, "v2/droplets", "droplets", url.Values{"tag_name": {tag}})
	wanted := make(map[int64]bool, len(ids))
	for _, id := range ids {
		wanted[id] = true
	}
	for page := 1; len(wanted) > 0 || page == 1; page++ {
		answer, resp, err := read(ctx, &godo.ListOptions{Page: page, PerPage: perPage})
		switch {
		case err != nil:
			return 0, translate(err, false, "page %d", page)
		case resp.Meta == nil:
			return 0, fmt.Errorf("%w: page %d lacks meta.total", cloud.ErrAmbiguous, page)
		case resp.Meta.Total > len(ids):
			return 0, batchDiffers("%d droplets have the tag, but %d are marked for deletion", resp.Meta.Total, len(ids))
		}
		for i := range answer {
			d := &answer[i].value
			if !wanted[d.ID] {
				return 0, batchDiffers("droplet %d has the tag, or is listed twice", d.ID)
			}
			if ours, others, _ := c.ownership(d.Tags); !ours || others {
				return 0, batchDiffers("droplet %d lacks the tag %s", d.ID, c.cluster)
			}
			delete(wanted, d.ID)
		}
		if resp.Meta.Total < len(ids) || len(answer) == 0 {
			return max(len(wanted), len(ids)-resp.Meta.Total), nil
		}
	}
	return 0, nil
}

var _ cloud.Batches = (*Client)(nil)
