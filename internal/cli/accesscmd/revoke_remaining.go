package accesscmd

import (
	"errors"
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// credential is a token, an invitation or a client certificate.
type credential struct {
	resource          string
	identity, creator string // as in Identity.name
	revocation        string // the command that revokes it
	isToken, hasSSH   bool
	expires           *timestamppb.Timestamp
}

// findCreated returns the valid credentials that a revoked person may still hold: whatever the identities in held created, directly or
// through another credential. Each follows its creator. The caller's own identity, and what it created, are left out.
func findCreated(s *session.Session, held ...string) (created []credential, err error) {
	me, err := s.GetIdentity(s.Ctx, &doproxyv1.GetIdentityRequest{})
	if err != nil {
		return nil, err
	}
	all, err := listCredentials(s)
	if err != nil {
		return nil, err
	}

	for i := 0; i < len(held); i++ {
		all = slices.DeleteFunc(all, func(c credential) bool {
			if c.creator != held[i] || c.identity == me.GetName() {
				return false
			}
			held = append(held, c.identity)
			created = append(created, c)
			return true
		})
	}
	hasExpired := func(c credential) bool { return c.expires != nil && c.expires.AsTime().Before(s.Options.Now()) }
	return slices.DeleteFunc(created, hasExpired), nil
}

// checkRemaining fails if a revoked token has created credentials that are still valid.
func checkRemaining(s *session.Session, name string) error {
	created, err := findCreated(s, "token:"+name)
	if err != nil { // as when the token has revoked itself
		s.Warnf("cannot list the credentials that %s created: %v", name, err)
	}
	if len(created) == 0 {
		return nil
	}
	warnOfCreated(s, name, created)
	return remainingError(name, "to revoke them too, run `doproxy access revoke "+name+" --revoke-created`",
		"to keep them, run `doproxy access revoke "+name+" --keep-created`")
}

func remainingError(name string, fixes ...string) error {
	return clierr.New(clierr.ExitRefused, errors.New(name+" is revoked, but credentials that "+name+" created are still valid"), fixes...)
}

func warnOfCreated(s *session.Session, name string, created []credential) {
	for _, c := range created {
		s.Warnf("%s", output.Sanitize(name+" may still hold "+c.identity+", created by "+c.creator+": run `doproxy "+c.revocation+"`"))
	}
}

// resolveCreated revokes or keeps what a revoked person created, and reports whether there was any. Programs and other people may depend
// on these credentials, so without a choice it only names them, and returns an error in unresolved.
func resolveCreated(s *session.Session, name string, opts *revokeOptions) (hadAny bool, unresolved error) {
	held := []string{"issued-certificate:" + name, "certificate:" + name, "token:" + name}
	created, err := findCreated(s, held...)
	if err != nil || len(created) == 0 {
		return false, err
	}

	if opts.keepsCreated {
		for _, c := range created {
			s.Noticef("%s, created by %s, stays valid", c.identity, c.creator)
		}
		return true, nil
	}
	fixes := []string{"to revoke them too, add --revoke-created", "to keep them, add --keep-created"}
	if opts.revokesCreated {
		if created, err = revokeCreated(s, held, created); err != nil || len(created) == 0 {
			return true, err
		}
		fixes = []string{"these have an SSH key: run the commands above"}
	}
	warnOfCreated(s, name, created)
	return true, remainingError(name, fixes...)
}

// revokeCreated revokes credentials, and any that they create meanwhile. It returns those with an SSH key, which need their own command.
func revokeCreated(s *session.Session, held []string, created []credential) (remaining []credential, err error) {
	for slices.ContainsFunc(created, func(c credential) bool { return !c.hasSSH }) {
		for _, c := range slices.Backward(created) { // creators last, so that a second run finds what an interrupted one has left
			if c.hasSSH {
				continue
			}
			if err := revokeCredential(s, c); err != nil {
				return nil, err
			}
			held = append(held, c.identity)
			s.Noticef("revoked %s, created by %s", c.identity, c.creator)
		}
		if created, err = findCreated(s, held...); err != nil {
			return nil, err
		}
	}
	return created, nil
}

func revokeCredential(s *session.Session, c credential) (err error) {
	if c.isToken {
		_, err = revokeToken(s, &doproxyv1.RevokeTokenRequest{Name: c.resource})
	} else {
		_, err = revokeCertificate(s, c.resource)
	}
	if reason := client.ReasonOf(err); reason == api.ReasonTokenNotFound || reason == api.ReasonCertificateNotFound {
		return nil
	}
	return err
}

func listCredentials(s *session.Session) (all []credential, err error) {
	tokens, err := listTokens(s)
	if err != nil {
		return nil, err
	}
	for _, t := range tokens {
		name := tokenID(t.GetName())
		all = append(all, credential{
			resource: t.GetName(), identity: output.If(t.GetInvitation(), "invitation:", "token:") + name, creator: t.GetCreator(),
			revocation: "token revoke " + name, isToken: true, expires: t.GetExpireTime(),
		})
	}
	certificates, err := listCertificates(s)
	for _, c := range certificates {
		hasSSH := c.GetSshPublicKey() != ""
		revocation := "client-cert revoke " + serialOf(c.GetName()) // someone else may have a certificate with the same name
		if hasSSH {
			revocation = "access revoke " + c.GetSubject()
		}
		all = append(all, credential{
			resource: c.GetName(), identity: "issued-certificate:" + c.GetSubject(), creator: c.GetCreator(),
			revocation: revocation, hasSSH: hasSSH, expires: c.GetExpireTime(),
		})
	}
	return all, err
}
