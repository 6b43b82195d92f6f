package agent

import (
	"context"
	"errors"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/keyring/secrets"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/mirror"
)

// containerCloud generates the user data of templates with a container. It does so for each call, so that decrypted secrets are never
// stored, and a new version of the status unit replaces no droplet.
type containerCloud struct {
	cloud.Droplets
	mirror  *mirror.Mirror
	secrets *secrets.Keeper
}

// Create implements cloud.Droplets.
func (c containerCloud) Create(ctx context.Context, r cloud.CreateRequest) (_ []cloud.Droplet, err error) {
	if r.Template.Container != nil {
		if r.Template.UserData, err = c.userData(ctx, r); err != nil {
			refused := &cloud.RefusedError{ID: "no_user_data", Message: "cannot generate the container's user data: " + err.Error()}
			if errors.Is(err, inventory.ErrSecretLost) || errors.Is(err, secrets.ErrMisplaced) { // a rollout must not fall back to this template
				refused.Field = "template.container.secrets"
			}
			return nil, refused
		}
	}
	return c.Droplets.Create(ctx, r)
}

func (c containerCloud) userData(ctx context.Context, r cloud.CreateRequest) (string, error) {
	st := c.mirror.State()
	p := st.Pools.Get(r.Pool)
	if p == nil || container.Token(st.Meta, r.Pool) == "" {
		return "", errors.New("the pool or the cluster's key is not in the store")
	}
	stored := r.Template.WithCredentialsOf(&p.Template).Container
	plain, err := c.secrets.Open(ctx, st, r.Pool, stored)
	if err != nil {
		return "", err
	}
	record := &inventory.Droplet{Generation: r.Generation, TemplateHash: r.TemplateHash}
	return container.UserData(st, p, record, stored, plain), nil
}
