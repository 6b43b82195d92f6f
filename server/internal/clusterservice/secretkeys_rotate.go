package clusterservice

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/keyring/secrets"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/running"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// RotateSecretKey implements pb.ClusterServiceServer. The key and each pool have a transaction of their own, and every state between
// them is valid.
func (s *Service) RotateSecretKey(ctx context.Context, req *pb.RotateSecretKeyRequest) (*pb.RotateSecretKeyResponse, error) {
	if _, err := s.Store.CatchUp(ctx); err != nil { // the new key must precede one that another node has just stored
		return nil, err
	}
	m := txn.For(req, "rotate the secret key")
	first, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[bool], err error) {
		d.Operation = &txn.Operation{IsIncomplete: true}
		if !req.GetResume() {
			d.Event = &inventory.Event{Type: condition.SecretsKeyRotated, Message: "the key of the pools' secrets was rotated"}
			err = s.Editor.Secrets.Rotate(ctx, st, &d.Txn)
		}
		return d, err
	})
	if err != nil {
		return nil, err
	}

	// The last step only stores the response, so that a retry of a finished request visits no pool.
	out, err := txn.Replay[*pb.RotateSecretKeyResponse](ctx, s.Store, m.Step("response"))
	if err != nil || out.IsReplay {
		return out.Result, err
	}
	res, err := s.reencryptPools(ctx, m, m.DryRun && !req.GetResume())
	if err != nil {
		return nil, err
	}
	if _, err := s.Store.CatchUp(ctx); err != nil { // the steps name the generations that have just begun
		return nil, err
	}
	out, err = txn.Run(ctx, s.Store, m.Step("response"), func(st *inventory.State) (txn.Decision[*pb.RotateSecretKeyResponse], error) {
		operation := &txn.Operation{Name: first.Operation, Steps: reencryptionSteps(st, res)}
		return txn.Decision[*pb.RotateSecretKeyResponse]{Result: res, Operation: operation}, nil
	})
	return out.Result, err
}

// reencryptPools moves each pool to the current key. isPreview is that of decideReencryption.
func (s *Service) reencryptPools(ctx context.Context, m txn.Mutation, isPreview bool) (*pb.RotateSecretKeyResponse, error) {
	st, err := s.Store.CatchUp(ctx)
	if err != nil {
		return nil, err
	}
	res := new(pb.RotateSecretKeyResponse)
	for _, p := range st.SortedPools() {
		if len(secrets.Values(p.Template.Container)) == 0 || p.Template.Source() != "" {
			continue
		}
		out, err := txn.Run(ctx, s.Store, m.Step("pool."+p.Name), func(st *inventory.State) (txn.Decision[*pb.Reencryption], error) {
			return s.decideReencryption(ctx, st, st.Pools.Get(p.Name), isPreview)
		})
		if err != nil {
			return nil, err
		}
		if out.Result != nil {
			res.Pools = append(res.Pools, out.Result)
			for _, linked := range release.Linked(st, p.Name) {
				res.Pools = append(res.Pools, &pb.Reencryption{Pool: api.PoolName(linked.Name), SkipReason: out.Result.GetSkipReason(),
					ReplacesDroplets: out.Result.GetSkipReason() == "" && linked.Desired > 0 && len(p.Template.Container.Secrets) > 0})
			}
		}
	}
	return res, nil
}

// decideReencryption moves a pool, which may be nil, to the current key. The result is nil if it needs no change. With isPreview, the
// new key is not stored, and the decision is only good for its result.
func (s *Service) decideReencryption(ctx context.Context, st *inventory.State, p *inventory.Pool, isPreview bool) (
	d txn.Decision[*pb.Reencryption], err error,
) {
	if p == nil {
		return d, nil
	}
	next, before := *p, p.Template.Container
	if isPreview { // plain values differ from the stored ones, as those under a new key would
		next.Template.Container, err = s.Editor.Secrets.Open(ctx, st, p.Name, before)
	} else {
		next.Template.Container, err = s.Editor.Secrets.Reencrypt(ctx, st, p.Name, before, &d.Txn)
	}
	result := &pb.Reencryption{Pool: api.PoolName(p.Name)}
	switch {
	case errors.Is(err, inventory.ErrSecretLost), errors.Is(err, secrets.ErrMisplaced):
		result.SkipReason = "its secrets cannot be decrypted"
	case err != nil, maps.Equal(secrets.Values(before), secrets.Values(next.Template.Container)):
		return d, err
	case !next.Template.IsEquivalent(&p.Template): // a registry password is no part of a release
		result.SkipReason = reasonToKeepTemplate(ctx, st, p)
		for _, linked := range release.Linked(st, p.Name) {
			if why := reasonToKeepTemplate(ctx, st, linked); why != "" {
				result.SkipReason = "linked pool " + linked.Name + ": " + why
			}
		}
	}
	if d.Result = result; result.GetSkipReason() != "" {
		return d, nil
	}
	if !next.Template.IsEquivalent(&p.Template) {
		inheritReleases(st, p, &next)
	}
	writes, err := s.Editor.Begin(ctx, st, release.Intent{Kind: release.Reencrypt, Pool: &next}, timing.StampNow(), &d.Txn)
	result.ReplacesDroplets = release.IsInProgress(writes.Rollout)
	if isPreview {
		d.Txn = inventory.Txn{} // it has plain values
	}
	d.Event = &inventory.Event{Type: condition.PoolApplied, Pool: p.Name, Message: "pool changed: its secrets were re-encrypted"}
	return d, err
}

// reasonToKeepTemplate says why a rollout of the pool's own release is unsafe now, or returns "".
func reasonToKeepTemplate(ctx context.Context, st *inventory.State, p *inventory.Pool) string {
	run, adopted := p.CurrentRelease().State, running.Compare(st, p)
	switch {
	case p.Lock.Excludes(auth.FromContext(ctx).Name):
		return "it is " + p.Lock.String()
	case !release.StateOf(st, p).HasEnded():
		return "its rollout is not complete"
	case !run.IsDone() && (run != inventory.ReleasePending || len(st.PoolDroplets(p.Name)) > 0):
		return "its release command has not succeeded"
	case len(adopted.Conditions()) > 0:
		return "its droplets may run another release than the stored one"
	}
	return ""
}

// inheritReleases keeps release commands from running again, although a release's ID depends on the ciphertext. It also covers earlier
// generations with the same secrets, whose images may be deployed again.
func inheritReleases(st *inventory.State, p, next *inventory.Pool) {
	containers := []*inventory.Container{p.Template.Container}
	for _, g := range st.PoolGenerations(p.Name) {
		containers = append(containers, g.Template.Container)
	}
	for _, c := range slices.Backward(containers) {
		r := p.Release(c.ReleaseID())
		if r.ID == "" || !r.State.IsDone() && !r.State.NeedsOperator() {
			continue
		}
		successor := *c
		successor.Secrets = next.Template.Container.Secrets
		if maps.Equal(c.Secrets, p.Template.Container.Secrets) {
			next.SetRelease(inventory.Release{ID: successor.ReleaseID(), State: r.State, Since: r.Since, Message: r.Message})
		}
	}
}
