package etcd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/internal/model/storeaccess"
	"github.com/doproxy/doproxy/inventory"
)

// translate returns the inventory's error for one of the client, with the operation that
// failed. If the caller's own ctx has ended, it returns ctx's error.
func translate(ctx context.Context, op string, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, inventory.ErrConflict):
		return fmt.Errorf("etcd: %s: %w", op, err)
	case isError(err, rpctypes.ErrCompacted):
		return fmt.Errorf("etcd: %s: %w", op, inventory.ErrCompacted)
	case isError(err, rpctypes.ErrLeaseNotFound):
		return fmt.Errorf("etcd: %s: %w", op, inventory.ErrLeaseLost)
	case errors.Is(err, inventory.ErrRejected):
		return fmt.Errorf("etcd: %s: %w", op, err)
	case isRejected(err):
		return addAccessFix(fmt.Errorf("etcd: %s: %w: %s", op, inventory.ErrRejected, rpctypes.ErrorDesc(err)), err)
	case isUnavailable(err):
		return fmt.Errorf("etcd: %s: %w: %w", op, inventory.ErrUnavailable, err)
	}
	return fmt.Errorf("etcd: %s: %w", op, err)
}

// addAccessFix makes err a storeaccess.Error if its cause concerns the etcd user.
func addAccessFix(err, cause error) error {
	const see = ": see `doproxy help docs/storage.md#etcd-authentication`"
	switch {
	case isError(cause, rpctypes.ErrPermissionDenied):
		return &storeaccess.Error{Err: err, Fix: "grant this node's etcd user readwrite permission for the cluster's keys" + see}
	case isError(cause, rpctypes.ErrUserEmpty):
		return &storeaccess.Error{Err: err, Fix: "set etcd.username or etcd.cert_file in doproxy.yml, and restart the agent" + see}
	}
	return err
}

// isError compares by etcd's own error text, since an error may be a gRPC status, the
// client's EtcdError, or the printed status with which etcd cancels a watch.
func isError(err, target error) bool {
	return errors.Is(rpctypes.Error(err), target) || strings.HasSuffix(rpctypes.ErrorDesc(err), rpctypes.ErrorDesc(target))
}

func hasNoLeader(err error) bool { return err != nil && isError(err, rpctypes.ErrNoLeader) }

// isUnavailable says that the outcome is unknown, or may be another when the call is
// repeated: no leader, a timeout, a lost connection.
func isUnavailable(err error) bool {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return true
	}
	code := codes.Unknown
	if e, ok := errors.AsType[rpctypes.EtcdError](err); ok {
		code = e.Code()
	} else if s, ok := status.FromError(err); ok {
		code = s.Code()
	}
	switch code {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.ResourceExhausted, codes.Aborted, codes.Internal:
		return true
	}
	return false
}

func kvOf(kv *mvccpb.KeyValue) inventory.KV {
	return inventory.KV{
		Key:     string(kv.Key),
		Value:   kv.Value,
		Created: inventory.Revision(kv.CreateRevision),
		Mod:     inventory.Revision(kv.ModRevision),
		Lease:   inventory.LeaseID(kv.Lease),
	}
}
