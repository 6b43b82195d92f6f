package accessservice

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/keyring/sealing"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth/authority"
	"github.com/doproxy/doproxy/server/internal/txn"
)

const (
	// certificateRetry is the delay after a failed update.
	certificateRetry = 5 * time.Second
	// certificateCheck is how often the node checks whether its certificate is due.
	certificateCheck = time.Hour
)

// KeepCertificates renews the node's certificate for hosts and trusts the cluster's CAs, until ctx ends. On the leader it also keeps
// the CA key sealed for the current members. Without hosts, the node serves a certificate from elsewhere.
func (s *Service) KeepCertificates(ctx context.Context, hosts []string) error {
	wake, unsubscribe := s.Store.Mirror.Subscribe()
	defer unsubscribe()
	s.reportAuthorities(nil, s.Certificate != nil && len(hosts) > 0)
	reported := ""
	for {
		problem := ""
		if err := s.updateCertificates(ctx, hosts); err != nil {
			problem = err.Error()
		}
		if ctx.Err() != nil {
			return nil
		}
		if problem != "" && problem != reported {
			s.Logger.Warn("cannot update the API certificates; retrying", "error", problem)
		}
		if reported = problem; problem != "" {
			if timing.Sleep(ctx, certificateRetry) != nil {
				return nil
			}
			continue
		}
		timer := time.NewTimer(certificateCheck)
		select {
		case <-wake:
		case <-timer.C:
		case <-ctx.Done():
		}
		timer.Stop()
	}
}

func (s *Service) updateCertificates(ctx context.Context, hosts []string) (err error) {
	st := s.Store.Mirror.State()
	if !st.Listed || st.Err != nil || st.Meta == nil {
		return nil
	}
	known, hasOwn := st.Authority, s.Certificate != nil && len(hosts) > 0
	defer func() { s.reportAuthorities(known, hasOwn) }()
	if known == nil && hasOwn && len(s.Certificate.Authorities()) > 0 {
		// After a migration or a rebuild. A node that joins later would create a CA that lacks the previous ones, and lock their clients out.
		if known, err = s.ensureCA(ctx); err != nil {
			return err
		}
	} else if known != nil && st.Leader.Name == s.Store.Node {
		err = s.maintainCA(ctx, st)
	}
	if !hasOwn {
		if s.Certificate != nil && known != nil {
			err = errors.Join(err, s.Certificate.Trust(known))
		}
		return err
	}
	// If the node's issuer was retired, renew the certificate before dropping that CA.
	issuer := s.Certificate.Issuer()
	if known != nil && known.Has(issuer) {
		err = errors.Join(err, s.Certificate.Trust(known))
	}
	isRetiring := known != nil && (!known.Has(issuer) || known.Retiring && issuer != inventory.CertificateHash(known.Signer()))
	wanted := slices.Concat(hosts, entryHosts(st, true))
	required := wanted
	if known == nil || issuer != inventory.CertificateHash(known.Signer()) {
		// Clients may not trust the next CA yet, as after a rebuild, so a changed ingress is no reason to switch to it.
		required = slices.Concat(hosts, coveredHosts(s.Certificate.TLS()))
	}
	if !isRetiring && !s.Certificate.IsDue(required, time.Now()) {
		return err
	}
	failed := s.renewCertificate(ctx, wanted)
	if failed != nil && known != nil {
		failed = errors.Join(failed, s.Certificate.Trust(known))
	}
	return errors.Join(err, failed)
}

// renewCertificate issues this node a certificate from the signing CA.
func (s *Service) renewCertificate(ctx context.Context, hosts []string) error {
	record, err := s.ensureCA(ctx)
	if err != nil {
		return err
	}
	signer, err := s.openCA(ctx, record)
	if err != nil {
		return err
	}
	if err := s.Certificate.Renew(signer, record, s.Store.Node, hosts, time.Now()); err != nil {
		return err
	}
	s.Logger.Info("the node has a new certificate for the API", "until", s.Certificate.TLS().Leaf.NotAfter)
	return nil
}

// maintainCA reseals the CA key for the current members, and removes the oldest CA once all of its certificates have expired.
func (s *Service) maintainCA(ctx context.Context, st *inventory.State) error {
	if !isOldestCAExpired(st) && !s.Sealer.NeedsSealing(st.Authority.Key) {
		return nil
	}
	_, err := txn.Run(ctx, s.Store, txn.Mutation{Target: "maintain the API CA"}, func(st *inventory.State) (d txn.Decision[any], err error) {
		isOver := isOldestCAExpired(st)
		if st.Authority == nil || !isOver && !s.Sealer.NeedsSealing(st.Authority.Key) {
			return d, nil
		}
		next := *st.Authority
		if isOver {
			bundle, err := authority.ParseBundle(&next)
			if err != nil {
				return d, err
			}
			bundle.WithoutOldest().Encode(&next)
		}
		if s.Sealer.NeedsSealing(next.Key) {
			secret, err := sealing.CA.Unseal(ctx, s.Sealer, next.Key)
			if errors.Is(err, inventory.ErrSecretLost) {
				return s.replaceLostCA(ctx, &next)
			}
			if err != nil {
				return d, err
			}
			if next.Key, err = sealing.CA.Seal(ctx, s.Sealer, secret); err != nil {
				return d, err
			}
		}
		d.Txn.Add(inventory.Put(s.Store.Keys, &next))
		return d, nil
	})
	return err
}

// replaceLostCA has a new CA follow one whose key cannot be unsealed any more, as after `cluster recover`. The previous one stays
// trusted.
func (s *Service) replaceLostCA(ctx context.Context, known *inventory.Authority) (d txn.Decision[any], err error) {
	next, err := s.nextCA(ctx, known, timing.StampNow())
	if err != nil {
		return d, err
	}
	d.Txn.Add(inventory.Put(s.Store.Keys, next))
	d.Event = &inventory.Event{Type: condition.AccessAuthorityRotated,
		Message: "a new CA signs the certificates of the API: the key of the previous one is lost",
		Fix: "on each client, run `doproxy client-cert renew` or `doproxy client-cert authority --update`: " +
			"until then it does not trust new nodes"}
	return d, nil
}

// isOldestCAExpired reports whether all nodes agree that the oldest CA's certificates have expired.
func isOldestCAExpired(st *inventory.State) bool {
	if st.Authority == nil || len(st.Authority.Certificates) < 2 || st.Nodes.Len() == 0 {
		return false
	}
	oldest := inventory.CertificateHash(st.Authority.Certificates[0])
	for _, n := range st.Nodes.All() {
		if n.Authorities.Ended != oldest {
			return false
		}
	}
	return true
}

// reportAuthorities publishes the issuer of the node's certificate, and whether the oldest CA's certificates have expired.
func (s *Service) reportAuthorities(known *inventory.Authority, hasOwn bool) {
	var now inventory.NodeAuthorities
	if hasOwn {
		now.Issuer = s.Certificate.Issuer()
	}
	if known != nil {
		bundle, err := authority.ParseBundle(known)
		if end, ok := bundle.End(); err == nil && ok && !time.Now().Before(end) {
			now.Ended = inventory.CertificateHash(known.Certificates[0])
		}
	}
	if now != s.authorities {
		s.authorities = now
		s.OnAuthorities(now)
	}
}
