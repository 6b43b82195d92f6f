package storeservice

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/launchedetcd"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
)

// Migrator moves the inventory between the stores while it is used.
type Migrator interface {
	// Migrate moves the inventory and reports each step. If ctx ends, the source stays intact and another call resumes. Errors are as for
	// StoreAdmin. progress may be called concurrently, but not after Migrate returns.
	Migrate(ctx context.Context, m Migration, progress func(string)) (MigrateResult, error)
}

// Migration is a request to a Migrator.
type Migration struct {
	From, To string // each "etcd" or "raft"
	Abort    bool   // abort a migration in progress
	Force    bool   // abort even if To is unreachable
}

// MigrateResult is the result of a Migration.
type MigrateResult struct {
	Records int           // identical in both stores
	Digest  string        // of all records
	Held    time.Duration // how long writes were blocked
	Next    []string      // remaining steps, a sentence each
}

// MigrateStore implements pb.StoreServiceServer.
func (s *Service) MigrateStore(req *pb.MigrateStoreRequest, stream grpc.ServerStreamingServer[pb.MigrateStoreResponse]) error {
	if launchedetcd.Name(s.Store.Mirror.State()) != "" {
		return storeRefused(s.Store.Node, "a cluster that was launched on etcd keeps that store: "+
			"see `doproxy help docs/disaster-recovery.md#move-to-another-cluster`")
	}
	if s.Migrator == nil && s.StoreAdmin != nil {
		return storeRefused(s.Store.Node, fmt.Sprintf("node %s has only the integrated store configured: set etcd.endpoints in its doproxy.yml "+
			"and restart its agent, or use a node that has both stores", s.Store.Node))
	}
	if s.Migrator == nil {
		return errNoRaft
	}
	from, to := req.GetFrom(), req.GetTo()
	var v api.Violations
	v.Check(IsKind(from), "from", from, "must be the store that has the inventory: "+Kinds)
	v.Check(IsKind(to), "to", to, "must be the other store: "+Kinds)
	v.Check(req.GetAbort() || !req.GetForce(), "force", true, "is only valid with abort: omit it")
	v.Check(from != to || !IsKind(to), "to", to, "must be the other store: it is the same as from")
	if err := v.Err(); err != nil {
		return err
	}
	// Shutdown must not wait for a migration.
	ctx, cancel := context.WithCancelCause(stream.Context())
	defer cancel(nil)
	ended := make(chan struct{})
	defer close(ended)
	go func() {
		select {
		case <-s.Store.Stopping:
			cancel(apierror.ErrShuttingDown)
		case <-ended:
		}
	}()
	var sending sync.Mutex
	tell := func(line string) {
		sending.Lock()
		defer sending.Unlock()
		// A disconnect also cancels ctx.
		_ = stream.Send(&pb.MigrateStoreResponse{Step: &pb.MigrateStoreResponse_Progress{Progress: line}})
	}
	begin := "migrating the inventory from " + from + " to " + to
	if req.GetAbort() {
		begin = "aborting the migration from " + from + " to " + to
	}
	tell(begin) // confirm the start immediately
	res, err := s.Migrator.Migrate(ctx, Migration{From: from, To: to, Abort: req.GetAbort(), Force: req.GetForce()}, tell)
	switch {
	case err != nil && errors.Is(context.Cause(ctx), apierror.ErrShuttingDown):
		return migrationInterrupted(from, to)
	case err != nil:
		return adminError("store", err)
	}
	sending.Lock()
	defer sending.Unlock()
	return stream.Send(&pb.MigrateStoreResponse{Step: &pb.MigrateStoreResponse_Result{Result: &pb.Migration{
		From: from, To: to, Aborted: req.GetAbort(), Records: int64(res.Records), Digest: res.Digest,
		Delay: durationpb.New(res.Held), NextSteps: res.Next,
	}}})
}

// migrationInterrupted reports a migration that this node's shutdown stopped.
func migrationInterrupted(from, to string) error {
	p := *apierror.ErrShuttingDown
	p.Message = "this node is shutting down, and the migration from " + from + " to " + to + " was interrupted: run it again to continue"
	return &p
}
