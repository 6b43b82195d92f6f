package agent

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/inventory/mirror"
)

// defaultKeyCloud gives droplets whose template has no SSH key those of defaults.ssh_keys. The planner never sees these keys, so that
// they are no reason to replace a droplet.
type defaultKeyCloud struct {
	*digitalocean.Client
	keys   *keyCache
	mirror *mirror.Mirror
	logger *slog.Logger
}

// Create creates droplets. A default key that was deleted, or that the token may not use, must not stop a pool from healing: the
// droplets are then created without it. A rejected create has no effect, so the second one creates nothing twice.
func (c defaultKeyCloud) Create(ctx context.Context, r cloud.CreateRequest) ([]cloud.Droplet, error) {
	keys := c.mirror.State().Settings.DefaultSSHKeys()
	if len(r.Template.SSHKeys) > 0 || len(keys) == 0 {
		return c.Client.Create(ctx, r)
	}

	var rejected [][]string
	for r.Template.SSHKeys = range c.keyChoices(ctx, keys) {
		isSame := func(other []string) bool { return slices.Equal(other, r.Template.SSHKeys) }
		if len(r.Template.SSHKeys) == 0 || slices.ContainsFunc(rejected, isSame) {
			continue
		}
		droplets, err := c.Client.Create(ctx, r)
		if !isKeyRejected(err) {
			return droplets, err
		}
		c.logger.Warn("DigitalOcean rejects an SSH key; creating droplets without it", "pool", r.Pool, "error", err)
		rejected = append(rejected, r.Template.SSHKeys)
	}

	r.Template.SSHKeys = nil
	return c.Client.Create(ctx, r)
}

// keyChoices yields the sets of keys to try, the best first.
func (c defaultKeyCloud) keyChoices(ctx context.Context, defaults []string) iter.Seq[[]string] {
	list := func(maxAge time.Duration) []string {
		all, err := c.keys.withGranted(ctx, defaults, maxAge)
		if err != nil {
			c.logger.Warn("cannot list the SSH keys of invited administrators; creating droplets without them", "error", err)
		}
		return all
	}
	return func(yield func([]string) bool) {
		if !yield(list(keyListAge)) {
			return
		}
		all := list(0) // a cached key may have been revoked
		// The granted keys alone are what remains after the key of a lost workstation is deleted.
		slices.Values([][]string{all, defaults, all[len(defaults):]})(yield)
	}
}

func isKeyRejected(err error) bool {
	rejected, ok := errors.AsType[*cloud.RefusedError](err)
	return ok && (rejected.Field == "template.ssh_keys" || rejected.Status == http.StatusForbidden)
}
