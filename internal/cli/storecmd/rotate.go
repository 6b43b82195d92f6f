package cli

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// What --only can name.
const (
	rotateMembers = "members"
	rotateAPI     = "api"
)

func (c *commands) clusterRotateCommand() *cobra.Command {
	only := ""
	cmd := &cobra.Command{
		Use: "rotate-ca", Short: "Rotate the store members' keys and the API's CA",
		Long: `Rotate the cluster's keys without downtime.

First, the members of the integrated store replace their authentication keys one at a
time, which invalidates the old keys. This is rejected while a member is unhealthy, and
within ten minutes of the last rotation. It does not apply to etcd.

Then a new CA is created for the API, and the nodes renew their certificates. Certificates
from the old CA stay valid until they expire, for at most 90 days; if its key has leaked,
run certs retire. Clients must fetch the new CA with certs authority before then.`,
		Example: "  doproxy cluster rotate-ca\n  doproxy cluster rotate-ca --only api",
	}
	cmd.Flags().StringVar(&only, "only", "", "rotate only this `PART`: members or api")
	completeWith(cmd, "only", rotateMembers, rotateAPI)
	cmd.RunE = c.run(func(s *session, _ []string) error {
		if only != "" && only != rotateMembers && only != rotateAPI {
			return usage("--only %q: must be members or api", only)
		}
		return s.rotate(only)
	})
	return cmd
}

func (s *session) rotate(only string) error {
	done := map[string]any{"membership": nil, "authority": nil}
	hasMembers := only == rotateMembers
	if only == "" {
		var err error
		if hasMembers, err = s.hasMemberKeys(); err != nil {
			return err
		}
	}
	if hasMembers {
		res, err := s.RotateKeys(s.ctx, &doproxyv1.RotateKeysRequest{})
		if err != nil {
			return s.fail(s.notFormed("doproxy cluster members", err), "to rotate only the API's CA: `doproxy cluster rotate-ca --only api`")
		}
		done["membership"] = orNull(res.GetMembership())
		s.rotated("all members of the store have new keys.")
	}
	if only != rotateMembers {
		res, err := s.RotateAuthority(s.ctx, &doproxyv1.RotateAuthorityRequest{})
		switch {
		case err == nil:
			done["authority"] = protoJSON(res.GetAuthority())
			s.rotated(authorityText(res.GetAuthority()))
		case !hasMembers:
			return s.notFormed("doproxy certs authority", err)
		case client.ReasonOf(err) != api.ReasonCertificateMissing: // without an authority nothing is left to rotate
			return s.fail(s.notFormed("doproxy certs authority", err), "the store's members already have new keys: continue with `doproxy "+
				"cluster rotate-ca --only api`")
		}
	}
	return s.show(done, "")
}

// rotated tells people what is done.
func (s *session) rotated(text string) {
	s.tell("Success: " + text + "\n")
}

func authorityText(authority *doproxyv1.Authority) string {
	return fmt.Sprintf(`the API has a new CA, and the nodes are renewing their certificates.
Clients that trust only the old CA can verify the nodes until %s. Before then, run on each:
  doproxy certs authority --update
If the old key has leaked: `+"`doproxy certs retire`", authority.GetRefreshTime().AsTime().Format(time.RFC3339))
}

// hasMemberKeys says whether there is an integrated store, whose members have keys: they have none if they speak without TLS.
func (s *session) hasMemberKeys() (bool, error) {
	res, err := s.GetStore(s.ctx, &doproxyv1.GetStoreRequest{})
	if err != nil {
		return false, err
	}
	hasKey := func(m *doproxyv1.Member) bool { return m.GetKeyFingerprint() != "" }
	return slices.ContainsFunc(res.GetMembership().GetMembers(), hasKey) || res.GetMembership() == nil && res.GetType() == "raft", nil
}
