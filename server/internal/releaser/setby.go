package releaser

import (
	"context"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth"
)

// SetByAfter returns the SetBy of next, with the caller for the values that it changes. p is nil for a new pool. A request that repeats a
// value does not take it over.
func SetByAfter(ctx context.Context, p, next *inventory.Pool) inventory.SetBy {
	by, caller := next.SetBy, auth.FromContext(ctx).Name
	if digest := containerOf(next).Digest; digest != containerOf(p).Digest {
		by.Image = caller
		by.ImageDigest = digest
	}

	switch {
	case !next.Backend.EnablesMaintenance():
		by.Maintenance = ""
	case p == nil, !p.Backend.EnablesMaintenance():
		by.Maintenance = caller
	}
	return by
}
