package accesscmd

import (
	"slices"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
)

// credential is a token, an invitation or a client certificate.
type credential struct {
	identity, creator string // as in Identity.name
	revocation        string // the command that revokes it
}

// warnOfRemaining names the credentials that a revoked person may still hold: whatever the identities in held created, directly or
// through another credential. These are not revoked, because programs and other people may depend on them.
func warnOfRemaining(s *session.Session, name string, held ...string) {
	all, err := listCredentials(s)
	if err != nil {
		s.Warnf("cannot list the credentials that %s created: %v", name, err)
		return
	}
	for i := 0; i < len(held); i++ {
		all = slices.DeleteFunc(all, func(c credential) bool {
			if c.creator != held[i] {
				return false
			}
			held = append(held, c.identity)
			s.Warnf("%s", output.Sanitize(name+" may still hold "+c.identity+", created by "+c.creator+": run `doproxy "+c.revocation+"`"))
			return true
		})
	}
}

func listCredentials(s *session.Session) (all []credential, err error) {
	tokens, err := listTokens(s)
	if err != nil {
		return nil, err
	}
	for _, t := range tokens {
		name := tokenID(t.GetName())
		all = append(all, credential{output.If(t.GetInvitation(), "invitation:", "token:") + name, t.GetCreator(), "token revoke " + name})
	}
	certificates, err := listCertificates(s)
	for _, c := range certificates {
		revocation := "client-cert revoke " + serialOf(c.GetName()) // someone else may have a certificate with the same name
		if c.GetSshPublicKey() != "" {
			revocation = "access revoke " + c.GetSubject()
		}
		all = append(all, credential{"issued-certificate:" + c.GetSubject(), c.GetCreator(), revocation})
	}
	return all, err
}
