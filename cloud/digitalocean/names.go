package digitalocean

import (
	"context"
	"errors"
	"fmt"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/inventory"
)

// RenameDuplicates is Client.RenameDuplicates.
func (a *Account) RenameDuplicates(ctx context.Context, ids []int64, prefix string) error {
	return a.c.RenameDuplicates(ctx, ids, prefix)
}

// RenameDuplicates renames droplets that share a name to prefix-N, except the first of each
// name: doproxy identifies a droplet by its name, and DOProxy could use one twice, because it
// counted from the number of droplets. An id that does not exist is skipped. It returns nil
// when all names differ, and may be called again until then.
func (c *Client) RenameDuplicates(ctx context.Context, ids []int64, prefix string) error {
	names, next := map[string]bool{}, int64(0)
	var duplicates []int64
	for _, id := range ids {
		d, err := c.get(ctx, id)
		if errors.Is(err, cloud.ErrNotFound) {
			continue
		}
		if err != nil {
			return err
		}
		if n, ok := inventory.Ordinal(prefix, d.Name); ok {
			next = max(next, n+1)
		}
		if names[d.Name] {
			duplicates = append(duplicates, id)
		}
		names[d.Name] = true
	}
	for _, id := range duplicates {
		name := inventory.DropletName(prefix, next)
		next++
		if _, _, err := c.api.DropletActions.Rename(ctx, int(id), name); err != nil {
			return asBusy(translate(err, true, "renaming droplet %d to %s", id, name))
		}
	}
	if len(duplicates) > 0 {
		return fmt.Errorf("renaming %d droplets to unique names", len(duplicates))
	}
	return nil
}
