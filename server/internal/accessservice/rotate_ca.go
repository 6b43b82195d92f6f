package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/auth/authority"
)

// maxAuthorities bounds how many are trusted at a time: nodes show clients a certificate for each of them.
const maxAuthorities = 8

func authorityRefused(message string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonAuthorityRefused, Subject: "authority", Message: message}
}

// RotateAuthority implements pb.AccessServiceServer. It is one transaction: each node finds the new authority in the inventory, and
// renews its certificate by itself.
func (s *Server) RotateAuthority(ctx context.Context, _ *pb.RotateAuthorityRequest) (*pb.RotateAuthorityResponse, error) {
	identity := auth.FromContext(ctx)
	rotate := mutation{target: "rotate the API CA"}
	out, err := change(ctx, s, rotate, func(st *inventory.State) (d decision[*inventory.Authority], err error) {
		now := time.Now().UTC().Truncate(time.Millisecond)
		switch {
		case st.Authority != nil:
			d.answer, err = s.nextAuthority(ctx, st.Authority, now)
		case s.certificate != nil && len(s.certificate.Authorities()) > 0:
			d.answer, err = s.newAuthority(ctx, now) // the inventory has come from another store
		default:
			err = errNoAuthority
		}
		if err != nil {
			return d, err
		}
		d.txn.Add(inventory.Put(s.keys, d.answer))
		d.event = &inventory.Event{Type: EventAuthorityRotated, Message: "the API CA was rotated by " +
			identity.Name}
		return d, nil
	})
	if err != nil {
		return nil, err
	}
	return &pb.RotateAuthorityResponse{Authority: authorityToProto(out.answer)}, nil
}

// nextAuthority returns the record in which another authority signs, and those before are trusted.
func (s *Server) nextAuthority(ctx context.Context, known *inventory.Authority, now time.Time) (*inventory.Authority, error) {
	bundle, err := authority.ParseBundle(known)
	if err != nil {
		return nil, err
	}
	if end, ok := bundle.End(); ok && bundle.Len() >= maxAuthorities {
		return nil, authorityRefused(fmt.Sprintf("the limit of %d CAs with valid certificates is reached: rotate after %s, when the oldest "+
			"expires, or retire the previous CAs (doproxy certs retire)", bundle.Len(), end.UTC().Format(time.DateTime)))
	}
	former, err := s.openAuthority(ctx, known)
	if err != nil && !errors.Is(err, inventory.ErrSecretLost) { // without its key, the previous CA cannot cross-sign the next
		return nil, err
	}
	made, err := authority.New(s.cluster, now)
	if err != nil {
		return nil, err
	}
	if bundle, err = bundle.Rotate(former, made); err != nil {
		return nil, err
	}
	next := *known
	bundle.Encode(&next)
	next.Created, next.Retiring = now, false
	if next.Key, err = s.sealer.Seal(ctx, made.Key()); err != nil {
		return nil, fmt.Errorf("seal the API CA key: %w", err)
	}
	return &next, nil
}
