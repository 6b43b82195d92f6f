package txn

import (
	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
)

// CheckCapacity rejects a change that exceeds the inventory's limits for pools and settings.
func (s *Store) CheckCapacity(st *inventory.State, ops []inventory.Op) error {
	err := st.Room(s.Keys, ops)
	if err == nil {
		return nil
	}
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonInventoryFull, Claim: api.NothingChanged, Subject: "pools", Cause: err,
		Message: err.Error()}
}
