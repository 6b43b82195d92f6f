package agent

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/inventory/mirror"
)

// defaultKeyCloud gives droplets whose template has no SSH key those of defaults.ssh_keys. The planner never sees these keys, so that
// they are no reason to replace a droplet.
type defaultKeyCloud struct {
	*digitalocean.Client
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
	all, err := c.WithGrantedKeys(ctx, keys)
	if err != nil {
		c.logger.Warn("cannot list the SSH keys of invited administrators; creating droplets without them", "pool", r.Pool, "error", err)
	}
	keyed := r
	// The granted keys alone are what remains after the key of a lost workstation is deleted.
	for _, keyed.Template.SSHKeys = range slices.CompactFunc([][]string{all, keys, all[len(keys):]}, slices.Equal) {
		if len(keyed.Template.SSHKeys) == 0 {
			break
		}
		droplets, err := c.Client.Create(ctx, keyed)
		rejected, ok := errors.AsType[*cloud.RefusedError](err)
		if !ok || rejected.Field != "template.ssh_keys" && rejected.Status != http.StatusForbidden {
			return droplets, err
		}
		c.logger.Warn("DigitalOcean rejects an SSH key; creating droplets without it", "pool", r.Pool, "error", err)
	}
	return c.Client.Create(ctx, r)
}
