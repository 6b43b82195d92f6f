package txn

import (
	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
)

// CheckCapacity refuses to write more pools and settings than there can be.
func (s *Store) CheckCapacity(st *inventory.State, ops []inventory.Op) error {
	err := st.Room(s.Keys, ops)
	if err == nil {
		return nil
	}
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonInventoryFull, Claim: api.NothingChanged, Subject: "pools", Cause: err,
		Message: err.Error()}
}
