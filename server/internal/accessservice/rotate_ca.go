package accessservice

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/keyring/sealing"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/auth/authority"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// maxAuthorities limits the trusted CAs, because nodes present a cross-certificate for each.
const maxAuthorities = 8

func authorityRefused(message string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonAuthorityRefused, Subject: "authority", Message: message}
}

// RotateAuthority implements pb.AccessServiceServer. It takes one transaction, after which nodes renew their certificates
// automatically.
func (s *Service) RotateAuthority(ctx context.Context, _ *pb.RotateAuthorityRequest) (*pb.RotateAuthorityResponse, error) {
	identity := auth.FromContext(ctx)
	rotate := txn.Mutation{Target: "rotate the API CA"}
	out, err := txn.Run(ctx, s.Store, rotate, func(st *inventory.State) (d txn.Decision[*inventory.Authority], err error) {
		now := timing.StampNow()
		switch {
		case st.Authority != nil:
			d.Result, err = s.nextCA(ctx, st.Authority, now)
		case s.Certificate != nil && len(s.Certificate.Authorities()) > 0:
			d.Result, err = s.newCA(ctx, now) // the inventory has come from another store
		default:
			err = errNoAuthority
		}
		if err != nil {
			return d, err
		}
		d.Txn.Add(inventory.Put(s.Store.Keys, d.Result))
		d.Event = &inventory.Event{Type: condition.AccessAuthorityRotated, Message: "the API CA was rotated by " +
			identity.Name}
		return d, nil
	})
	if err != nil {
		return nil, err
	}
	return &pb.RotateAuthorityResponse{Authority: authorityToProto(out.Result)}, nil
}

// nextCA returns the record with a new signing CA. Previous CAs stay trusted.
func (s *Service) nextCA(ctx context.Context, known *inventory.Authority, now time.Time) (*inventory.Authority, error) {
	bundle, err := authority.ParseBundle(known)
	if err != nil {
		return nil, err
	}
	if end, ok := bundle.End(); ok && bundle.Len() >= maxAuthorities {
		return nil, authorityRefused(fmt.Sprintf("the limit of %d CAs with valid certificates is reached: rotate after %s, when the oldest "+
			"expires, or retire the previous CAs (doproxy client-cert retire)", bundle.Len(), end.UTC().Format(time.DateTime)))
	}
	former, err := s.openCA(ctx, known)
	if err != nil && !errors.Is(err, inventory.ErrSecretLost) { // without its key, the previous CA cannot cross-sign the next
		return nil, err
	}
	made, err := authority.New(s.Cluster, now)
	if err != nil {
		return nil, err
	}
	if bundle, err = bundle.Rotate(former, made); err != nil {
		return nil, err
	}
	next := *known
	bundle.Encode(&next)
	next.Created, next.Retiring = now, false
	if next.Key, err = sealing.CA.Seal(ctx, s.Sealer, made.Key()); err != nil {
		return nil, err
	}
	return &next, nil
}
