package accessservice

import (
	"regexp"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth"
)

// maxInvitationLife is 7 days, and an hour for the client's clock.
const maxInvitationLife = 7*24*time.Hour + time.Hour

var sshKeyPattern = regexp.MustCompile(`^ssh-ed25519 [A-Za-z0-9+/]{68}$`)

// redeemInvitation gives a certificate the permissions of the caller's invitation, if it has one, and deletes that in the same transaction.
func (s *Service) redeemInvitation(caller *auth.Identity, st *inventory.State, tx *inventory.Txn, record *inventory.Certificate) error {
	if caller.Invitation == "" {
		return nil
	}
	if err := caller.Check(st, time.Now()); err != nil {
		return err
	}
	invitation := st.Tokens.Get(caller.Invitation)
	record.Role, record.Pools, record.Creator = invitation.Role, invitation.Pools, invitation.Creator
	record.AllowApply = invitation.AllowApply
	tx.Add(inventory.Delete(s.Store.Keys, invitation))
	return nil
}
