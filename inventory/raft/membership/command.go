package membership

import (
	"strings"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/raft/machine"
	storev1 "github.com/doproxy/doproxy/proto/doproxy/store/v1"
)

// CheckCommand refuses what another member has no reason to have the leader append: an agent
// opens a session, writes the inventory, and has leases. Everything beyond that the leader appends by itself,
// or by a call of its own.
func (r *Registry) CheckCommand(c *storev1.Command) error {
	switch kind := c.GetKind().(type) {
	case *storev1.Command_Open, *storev1.Command_Grant:
	case *storev1.Command_Revoke:
		if kind.Revoke.GetLease() <= 0 {
			return inventory.Refuse("the lease of a term expires automatically")
		}
	case *storev1.Command_Txn:
		for _, op := range kind.Txn.GetOps() {
			if strings.HasPrefix(op.GetKey(), systemPrefix) {
				return inventory.Refuse("members may not change %s", op.Key)
			}
		}
	default:
		return inventory.Refuse("members may not send this type of command")
	}
	if c.Floor > c.Seq {
		return inventory.Refuse("request %d waits for request %d", c.Seq, c.Floor)
	}
	if err := machine.Check(c); err != nil {
		return inventory.Refuse("%s", err)
	}
	return nil
}
