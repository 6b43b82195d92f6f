package releaser

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/container/registry"
	"github.com/doproxy/doproxy/internal/keyring/secrets"
	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/apierror"
)

// Lookups remembers the registry's responses during one call. Every attempt of its transaction, and every pool with the same image and
// credentials, then gets the same digest.
type Lookups map[lookupKey]func() (registry.Image, error)

type lookupKey struct {
	image       string
	credentials inventory.Registry
}

// imageMode returns how the request treats the pool's image.
func (w *Request) imageMode() registry.Mode {
	switch {
	case w.Deploy != nil && w.Deploy.Image != "", w.IsFileWithImage():
		return registry.Deploy
	case w.Deploy != nil:
		return registry.Update
	case w.IsRestore():
		return registry.Restore
	case w.IsFile:
		return registry.Apply
	}
	return registry.Update
}

// completeContainer pins the image of w.Spec and fills in the defaults of its container. p is nil for a new pool.
func (r *Releaser) completeContainer(ctx context.Context, st *inventory.State, p *inventory.Pool, w *Request, source *inventory.Container,
) (err error) {
	if nodes := st.NodesWithoutCloud(); len(nodes) > 0 && p == nil && w.Spec.Template.Container != nil { // before it asks for a region
		return apierror.CloudRequired(nodes, "template of pool "+w.Spec.Name)
	}
	w.Spec, err = registry.Change{
		Mode: w.imageMode(), Stored: p, Source: source, Region: commonRegion(st), SiteNames: w.siteNames(st),
		IsGuarded: w.isGuarded(), FileImage: w.fileImage,
		Decrypt: func(text string) (string, error) {
			plain, err := r.Secrets.Decrypt(ctx, st, w.Spec.Name, secrets.RegistryPassword, text)
			return plain, undecryptable(w.Prefix, secrets.RegistryPassword, err)
		},
		Lookup: func(c *inventory.Container) (registry.Image, error) {
			c.Digest = cmp.Or(w.promotedDigest, c.Digest) // the tag may have moved
			key := lookupKey{c.PinnedImage(), *c.Registry}
			if w.Lookups[key] == nil {
				w.Lookups[key] = sync.OnceValues(func() (registry.Image, error) { return registry.Lookup(ctx, r.Registry, c) })
			}
			image, err := w.Lookups[key]()
			w.volumes = conflict.LastingVolumes(image.Digest, image.Volumes)
			return image, err
		},
	}.Complete(w.Spec)
	switch failure, ok := errors.AsType[*registry.Error](err); {
	case !ok:
		return err
	case failure.IsTemporary: // UNAVAILABLE would make clients retry against a rate limit
		return &api.Error{
			Code: codes.FailedPrecondition, Reason: api.ReasonRegistryUnavailable, Subject: api.PoolName(w.Spec.Name),
			Message: fmt.Sprintf("pool %s: %v", w.Spec.Name, failure), Claim: api.NothingChanged,
		}
	default:
		return api.Invalid(w.Prefix+failure.Field, failure.Value, failure.Fix)
	}
}

// isGuarded reports whether a rollout that the request starts is rolled back if it fails.
func (w *Request) isGuarded() bool {
	return !w.SkipsGuard && w.Spec.RolloutWithDefaults().Guard != inventory.ActionNone
}

// commonRegion returns the load balancers' region, or "" if it is unknown or they are in several.
func commonRegion(st *inventory.State) (region string) {
	for n := range st.Members.Values() {
		if region = cmp.Or(region, n.Region); n.Region != "" && n.Region != region {
			return ""
		}
	}
	return region
}

// siteNames returns the names in ingress.https.names that no other pool has as a host, as they will be after the request.
func (w *Request) siteNames(st *inventory.State) []string {
	settings := cmp.Or(w.Settings, st.Settings)
	if settings == nil || settings.Ingress.HTTPS == nil {
		return nil
	}
	hosts := map[string][]string{}
	for p := range st.Pools.Values() {
		hosts[p.Name] = p.Backend.ClientHosts()
	}
	maps.Copy(hosts, w.RequestedHosts)
	delete(hosts, w.Spec.Name)

	taken := slices.Concat(slices.Collect(maps.Values(hosts))...)
	return slices.DeleteFunc(slices.Clone(settings.Ingress.HTTPS.Names), func(name string) bool {
		return slices.ContainsFunc(taken, func(host string) bool { return inventory.CoversHost(host, name) })
	})
}
