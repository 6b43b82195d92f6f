package clusterservice

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/certificates"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/txn"
)

const deactivationTimeout = 8 * time.Second

// RotateAcmeAccount implements pb.ClusterServiceServer. If it is interrupted after the deactivation, the leader replaces the account.
func (s *Service) RotateAcmeAccount(ctx context.Context, req *pb.RotateAcmeAccountRequest) (*pb.RotateAcmeAccountResponse, error) {
	st, err := s.Store.CatchUp(ctx)
	if err != nil {
		return nil, err
	}

	type stored = *pb.RestoreSiteCertificatesResponse // the result of storeCertificates
	m := txn.For(req, "rotate the ACME account")
	first, err := txn.Replay[stored](ctx, s.Store, m)
	if err != nil || first.IsReplay {
		return &pb.RotateAcmeAccountResponse{Rotated: first.Result != nil}, err
	}
	if st.ACMEAccount == nil || st.Settings == nil { // a retry must not rotate a later account
		_, err := txn.Run(ctx, s.Store, m, func(*inventory.State) (d txn.Decision[stored], _ error) { return d, nil })
		return new(pb.RotateAcmeAccountResponse), err
	}

	_, key, err := s.openACMEAccount(ctx, st.ACMEAccount)
	if err != nil {
		return nil, err
	}
	if !m.DryRun {
		bounded, cancel := context.WithTimeout(ctx, deactivationTimeout)
		defer cancel()
		if key, err = certificates.RetireAccount(bounded, st, key); err != nil {
			return nil, &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonACMEFailed, Message: err.Error() + "; try again"}
		}
	}
	_, err = s.storeCertificates(ctx, m, &pb.AcmeAccountBackup{PrivateKey: string(key)}, nil)
	return &pb.RotateAcmeAccountResponse{Rotated: true}, err
}
