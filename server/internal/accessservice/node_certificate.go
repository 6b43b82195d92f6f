package server

import (
	"context"
	"errors"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth/authority"
)

const (
	// certificateRetry is how long after a failure the node asks for its certificate again.
	certificateRetry = 5 * time.Second
	// certificateCheck is how often the node checks whether its certificate is due.
	certificateCheck = time.Hour
)

// KeepCertificates keeps the node's own certificate valid for the hosts by which clients reach it, accepts those of the
// cluster's authority, and on the leader keeps the authority's key sealed for the members of today, until ctx ends. Without
// hosts the node shows another certificate.
func (s *Server) KeepCertificates(ctx context.Context, hosts []string) error {
	wake, unsubscribe := s.mirror.Subscribe()
	defer unsubscribe()
	s.reportAuthorities(nil, s.certificate != nil && len(hosts) > 0)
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
			s.logger.Warn("cannot update the API certificates; retrying", "error", problem)
		}
		if reported = problem; problem != "" {
			if rest(ctx, certificateRetry) != nil {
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

func (s *Server) updateCertificates(ctx context.Context, hosts []string) (err error) {
	st := s.mirror.State()
	if !st.Listed || st.Err != nil || st.Meta == nil {
		return nil
	}
	known, hasOwn := st.Authority, s.certificate != nil && len(hosts) > 0
	defer func() { s.reportAuthorities(known, hasOwn) }()
	if known == nil && hasOwn && len(s.certificate.Authorities()) > 0 {
		// After a migration or a rebuild. A node that joins later would create a CA that lacks the previous ones, and lock their clients out.
		if known, err = s.authority(ctx); err != nil {
			return err
		}
	} else if known != nil && st.Leader.Name == s.node {
		err = s.maintainAuthority(ctx, st)
	}
	if !hasOwn {
		if s.certificate != nil && known != nil {
			err = errors.Join(err, s.certificate.Trust(known))
		}
		return err
	}
	// A node whose certificate is of an authority that was retired gets another one before it trusts only the others.
	issuer := s.certificate.Issuer()
	if known != nil && known.Has(issuer) {
		err = errors.Join(err, s.certificate.Trust(known))
	}
	isRetiring := known != nil && (!known.Has(issuer) || known.Retiring && issuer != inventory.CertificateHash(known.Signer()))
	if !isRetiring && !s.certificate.IsDue(hosts, time.Now()) {
		return err
	}
	failed := s.renewCertificate(ctx, hosts)
	if failed != nil && known != nil {
		failed = errors.Join(failed, s.certificate.Trust(known))
	}
	return errors.Join(err, failed)
}

// renewCertificate has the authority that signs issue a certificate for this node.
func (s *Server) renewCertificate(ctx context.Context, hosts []string) error {
	record, err := s.authority(ctx)
	if err != nil {
		return err
	}
	signer, err := s.openAuthority(ctx, record)
	if err != nil {
		return err
	}
	if err := s.certificate.Renew(signer, record, s.node, hosts, time.Now()); err != nil {
		return err
	}
	s.logger.Info("the node has a new certificate for the API", "until", s.certificate.TLS().Leaf.NotAfter)
	return nil
}

// maintainAuthority seals the key of the authority for the members that there are now, and removes the oldest authority once nothing
// that it signed is valid any more.
func (s *Server) maintainAuthority(ctx context.Context, st *inventory.State) error {
	if !hasEnded(st) && !s.sealer.NeedsSealing(st.Authority.Key) {
		return nil
	}
	_, err := change(ctx, s, mutation{target: "maintain the API CA"}, func(st *inventory.State) (d decision[any], err error) {
		isOver := hasEnded(st)
		if st.Authority == nil || !isOver && !s.sealer.NeedsSealing(st.Authority.Key) {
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
		if s.sealer.NeedsSealing(next.Key) {
			secret, err := s.sealer.Unseal(ctx, next.Key)
			if errors.Is(err, inventory.ErrSecretLost) {
				return s.replaceLostAuthority(ctx, &next)
			}
			if err != nil {
				return d, err
			}
			if next.Key, err = s.sealer.Seal(ctx, secret); err != nil {
				return d, err
			}
		}
		d.txn.Add(inventory.Put(s.keys, &next))
		return d, nil
	})
	return err
}

// replaceLostAuthority has a new CA follow one whose key cannot be unsealed any more, as after `cluster recover`. The previous one stays
// trusted.
func (s *Server) replaceLostAuthority(ctx context.Context, known *inventory.Authority) (d decision[any], err error) {
	next, err := s.nextAuthority(ctx, known, time.Now().UTC().Truncate(time.Millisecond))
	if err != nil {
		return d, err
	}
	d.txn.Add(inventory.Put(s.keys, next))
	d.event = &inventory.Event{Type: EventAuthorityRotated,
		Message: "a new CA signs the certificates of the API: the key of the previous one is lost",
		Fix:     "on each client, run `doproxy certs renew` or `doproxy certs authority --update`: until then it does not trust new nodes"}
	return d, nil
}

// hasEnded says whether all nodes report that nothing is valid any more that the oldest authority has signed.
func hasEnded(st *inventory.State) bool {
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

// reportAuthorities has the node report which authority issued its certificate, if it has one of the cluster's, and whether the
// oldest one has ended.
func (s *Server) reportAuthorities(known *inventory.Authority, hasOwn bool) {
	var now inventory.NodeAuthorities
	if hasOwn {
		now.Issuer = s.certificate.Issuer()
	}
	if known != nil {
		bundle, err := authority.ParseBundle(known)
		if end, ok := bundle.End(); err == nil && ok && !time.Now().Before(end) {
			now.Ended = inventory.CertificateHash(known.Certificates[0])
		}
	}
	if now != s.authorities {
		s.authorities = now
		s.onAuthorities(now)
	}
}
