package digitalocean

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/timing"
)

// createLag is how long after a create the API may still return 404 for the new resource.
const createLag = time.Minute

// newResources tracks resources of one kind that exist although the API may not find them by id yet. The zero value is ready for use.
type newResources[K comparable] struct {
	mu  sync.Mutex
	all map[K]newResource
}

type newResource struct {
	until    time.Time
	isListed bool
}

// add starts tracking a resource.
func (n *newResources[K]) add(id K) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.all == nil {
		n.all = map[K]newResource{}
	}
	now := time.Now()
	maps.DeleteFunc(n.all, func(_ K, r newResource) bool { return now.After(r.until) })
	n.all[id] = newResource{until: now.Add(createLag)}
}

// observeList stops tracking the resources that an earlier list had and this one lacks: they were deleted.
func (n *newResources[K]) observeList(listed map[K]bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for id, r := range n.all {
		if listed[id] {
			n.all[id] = newResource{until: r.until, isListed: true}
		} else if r.isListed {
			delete(n.all, id)
		}
	}
}

// resolve returns the outcome of a request that named a resource. While the resource is new, cloud.ErrNotFound becomes
// cloud.ErrAmbiguous, so that the caller retries. After one successful request a 404 means that it is gone.
func (n *newResources[K]) resolve(id K, err error) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case err == nil:
		delete(n.all, id)
	case errors.Is(err, cloud.ErrNotFound) && time.Now().Before(n.all[id].until):
		return fmt.Errorf("%s, which DigitalOcean may report right after a create: %w", err.Error(), cloud.ErrLagging)
	}
	return err
}

// createTag creates a tag. One that exists stays as it is.
func (c *Client) createTag(ctx context.Context, name string) error {
	_, _, err := c.api.Tags.Create(ctx, &godo.TagCreateRequest{Name: name})
	if err == nil {
		c.newTags.add(name)
	}
	return translate(err, false, "creating tag %s", name)
}

// Tagging with a tag that was just created is tried this often, after pauses that begin with the first and double.
const (
	newTagAttempts = 4
	newTagPause    = 500 * time.Millisecond
)

// applyNewTag tags resources with a tag that was just created, and retries while the API returns 404. The error is godo's.
func (c *Client) applyNewTag(ctx context.Context, tag string, req *godo.TagResourcesRequest) error {
	for attempt, pause := 1, newTagPause; ; attempt, pause = attempt+1, 2*pause {
		_, err := c.api.Tags.TagResources(ctx, tag, req)
		if err == nil {
			return c.newTags.resolve(tag, nil)
		}
		if attempt == newTagAttempts || !errors.Is(classify(err, true), cloud.ErrNotFound) {
			return err
		}
		if err := timing.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}
