package server

import (
	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
)

// room refuses to write more pools and settings than there can be.
func (s *Server) room(st *inventory.State, ops []inventory.Op) error {
	err := st.Room(s.keys, ops)
	if err == nil {
		return nil
	}
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonInventoryFull, Claim: api.NothingChanged, Subject: "pools", Cause: err,
		Message: err.Error()}
}
