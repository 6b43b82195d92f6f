package operationservice

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/pending"
	"github.com/doproxy/doproxy/server/internal/progress"
	"github.com/doproxy/doproxy/server/internal/scope"
	"github.com/doproxy/doproxy/server/internal/trail"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// operation returns the progress of some work, and when to evaluate it again if the state does not change (zero for never). An error
// explains why it cannot complete. It is stateful, so each watcher needs its own.
type operation func(st *inventory.State, now time.Time) (m *pb.Operation, next time.Time, err error)

// at evaluates the operation and fills in its name and error. The message is nil if the work does not exist.
func (o operation) at(name string, st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
	m, next, err := o(st, now)
	if m != nil {
		m.Name = name
	}
	if m != nil && err != nil {
		wrong := apierror.From(err)
		m.Error, m.State = wrong.Error(), pb.Operation_STATE_WAITING
		if wrong.Code == codes.Aborted {
			m.State = pb.Operation_STATE_FAILED
		}
	}
	return m, next, err
}

// WatchOperation implements pb.OperationServiceServer.
func (s *Service) WatchOperation(req *pb.WatchOperationRequest, stream grpc.ServerStreamingServer[pb.Operation]) error {
	ctx := stream.Context()
	// A lagging mirror would show the state before the request. If the store is down, use the mirror anyway.
	_, _ = s.Store.CatchUp(ctx)
	follow, err := s.operationNamed(ctx, req.GetName())
	if err != nil {
		return err
	}
	var last *pb.Operation
	return s.Store.FollowUntil(ctx, func(*inventory.State) (next time.Time, done bool, err error) {
		st, err := s.Store.State()
		if err != nil {
			return next, false, err
		}
		m, next, err := follow.at(req.GetName(), scope.Visible(ctx, st), time.Now())
		if m != nil && !proto.Equal(m, last) {
			last = m
			if err := stream.Send(m); err != nil {
				return next, false, err
			}
		}
		return next, m.GetState() == pb.Operation_STATE_SUCCEEDED, err
	})
}

// operationNamed parses a name in one of the forms of operation_service.proto.
func (s *Service) operationNamed(ctx context.Context, name string) (operation, error) {
	id, _ := strings.CutPrefix(name, "operations/")
	collection, rest, _ := strings.Cut(id, ".")
	parts := strings.Split(rest, ".")
	switch {
	case collection == "requests":
		return s.requestOperation(ctx, rest)
	case id == api.OperationRestart:
		return restartOperation(), nil
	case collection == api.SettingsName:
		if w := pending.Watch(rest); w != nil {
			return w.Progress, nil
		}
	case collection == "reservedIps":
		if f, ok := parseMove(rest); ok {
			return f.Operation, nil
		}
	case collection == "droplets" && len(parts) == 2 && (parts[1] == "serving" || parts[1] == "adopted"):
		if count, err := strconv.ParseInt(parts[0], 10, 32); err == nil && count >= 0 {
			return adoptionOperation(int32(count), parts[1] == "adopted"), nil
		}
	case collection == "siteCertificates" && rest != "":
		return s.certificateOperationOf(ctx, inventory.CanonicalHost(rest))
	case inventory.ValidName(parts[0]) != nil:
	case collection == "nodes" && slices.Equal(parts[1:], []string{api.OperationDrain}):
		return drainOperation(parts[0]), nil
	case collection == "pools" && len(parts) == 2 && parts[1] != api.OperationRollout:
		if slices.Contains([]string{api.OperationSize, api.OperationApply, api.OperationRebalance}, parts[1]) {
			return s.poolOperation(parts[0], parts[1]), nil
		}
	case collection == "pools" && len(parts) == 3 && (parts[1] == api.OperationDrain || parts[1] == progress.OperationUndrain):
		return (&progress.MemberFollower{Pool: parts[0], ID: parts[2], IsUndrain: parts[1] == progress.OperationUndrain}).Operation, nil
	case collection == "pools" && len(parts) == 2:
		return s.releaseOperation(parts[0], 0), nil
	case collection == "pools" && len(parts) == 3 && parts[1] == api.OperationRollout:
		if generation, err := strconv.ParseInt(parts[2], 10, 64); err == nil && generation > 0 {
			return s.releaseOperation(parts[0], generation), nil
		}
	}
	return nil, api.Invalid("name", name,
		"is not an operation name such as pools.web.size: list them with `doproxy operation list` (ListOperations)")
}

// ListOperations implements pb.OperationServiceServer.
func (s *Service) ListOperations(ctx context.Context, req *pb.ListOperationsRequest) (*pb.ListOperationsResponse, error) {
	if req.GetAppliedPools() { // a lagging mirror would report success for the pools from before a change
		if _, err := s.Store.CatchUp(ctx); err != nil {
			return nil, err
		}
	}
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	all := slices.DeleteFunc(s.operations(scope.Visible(ctx, st), time.Now()), func(m *pb.Operation) bool {
		host, isCertificate := strings.CutPrefix(m.Target, "siteCertificates/")
		return isCertificate && !scope.SeesCertificate(ctx, st, host)
	})
	res := &pb.ListOperationsResponse{Operations: all}
	if req.GetAppliedPools() {
		res.AppliedPools = s.appliedPools(scope.Visible(ctx, st), time.Now())
	}
	return res, nil
}

// appliedPools returns the pools for which watching the apply operation would succeed immediately.
func (s *Service) appliedPools(st *inventory.State, now time.Time) (names []string) {
	for _, p := range st.SortedPools() {
		if m, _, err := s.poolOperation(p.Name, api.OperationApply)(st, now); err == nil && m.GetState() == pb.Operation_STATE_SUCCEEDED {
			names = append(names, api.PoolName(p.Name))
		}
	}
	return names
}

// operations returns the operations in progress, sorted by name.
func (s *Service) operations(st *inventory.State, now time.Time) (all []*pb.Operation) {
	add := func(o operation, parts ...string) bool {
		m, _, _ := o.at(api.OperationName(parts...), st, now)
		if m.GetMessage() == "" || m.GetState() == pb.Operation_STATE_SUCCEEDED {
			return false
		}
		m.Details = nil
		all = append(all, m)
		return true
	}
	for _, p := range st.SortedPools() {
		if r := st.Rollouts.Get(p.Name); release.IsInProgress(r) {
			add(s.rolloutOperation(p.Name, 0), "pools", p.Name, api.OperationRollout)
		}
		kinds := []string{api.OperationSize, api.OperationApply} // the second includes the first
		if p.Rebalance != nil {
			kinds = []string{api.OperationRebalance}
		}
		for _, kind := range kinds {
			if add(s.poolOperation(p.Name, kind), "pools", p.Name, kind) {
				break
			}
		}
	}
	for _, name := range slices.Sorted(st.Members.Keys()) {
		if !st.Members.Get(name).Drained.IsZero() {
			add(drainOperation(name), "nodes", name, api.OperationDrain)
		}
	}
	hosts := st.SiteNames()
	for _, host := range hosts {
		add(certificateOperation(host, func(*inventory.State) []string { return hosts }), "siteCertificates", host)
	}
	if st.Restart.IsUnderWay() {
		add(restartOperation(), api.OperationRestart)
	}
	for _, address := range api.SortedAddresses(st.Assignments) {
		a := st.Assignments.Get(address)
		if a.Want != "" || a.Node != "" && a.Verified.IsZero() {
			id := api.MoveID(api.ReservedIPToProto(address, a))
			if f, ok := parseMove(strings.TrimPrefix(id, "reservedIps.")); ok {
				add(f.Operation, id)
			}
		}
	}
	slices.SortFunc(all, func(a, b *pb.Operation) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// parseMove parses the part of an operation name after "reservedIps.".
func parseMove(text string) (f progress.Failover, ok bool) {
	address, node, isTo := strings.Cut(text, ".to.")
	f.To = node
	if !isTo {
		address, f.Before, _ = strings.Cut(text, ".from.")
		f.To, node = inventory.AnyNode, f.Before
	} else if node == api.Wildcard {
		f.To = inventory.AnyNode
	}
	var err error
	f.Address, err = netip.ParseAddr(address)
	return f, err == nil && (node == api.Wildcard && isTo || inventory.ValidName(node) == nil)
}

// adoptionStallTimeout is how long a rebuild may go without progress.
const adoptionStallTimeout = 2 * time.Minute

// adoptionOperation waits until count droplets of a rebuilt inventory serve or, with isAdopted, are recorded.
func adoptionOperation(count int32, isAdopted bool) operation {
	var last *pb.Operation
	var since time.Time
	return func(st *inventory.State, now time.Time) (m *pb.Operation, next time.Time, err error) {
		adopted, serving := int32(0), int32(0)
		for d := range st.Droplets.Values() {
			if adopted++; d.Phase == inventory.Serving {
				serving++
			}
		}
		isDone := serving >= count || isAdopted && adopted >= count
		m = api.AdoptionOperation(count, adopted, serving, isDone && st.Err == nil) // a copy of the lost inventory does not count
		if !proto.Equal(m, last) {
			last, since = proto.CloneOf(m), now
		}
		if m.State == pb.Operation_STATE_SUCCEEDED {
			return m, next, nil
		}
		if next = since.Add(adoptionStallTimeout); !now.Before(next) {
			return m, time.Time{},
				api.OperationStalled(fmt.Sprintf("%s, with no progress for %v; the operation continues", m.Message, adoptionStallTimeout),
					"run `doproxy status` to see what blocks it, and `doproxy verify` to see what is missing")
		}
		return m, next, nil
	}
}

// drainOperation follows a node's drain.
func drainOperation(name string) operation {
	var f *progress.DrainFollower
	var last *pb.Operation
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		if f == nil {
			f = &progress.DrainFollower{Name: name}
			if member := st.Members.Get(name); member != nil { // its DNS records may already be removed
				longest := st.Settings.Ingress.LongestTTL()
				f.Expire = now.Add(min(longest, longest-now.Sub(member.Drained)))
			}
		}
		m, next, err := f.Progress(st, now)
		if m != nil && !proto.Equal(m, last.GetDrain()) { // report the remaining TTL only once
			last = api.DrainOperation(m, now)
		}
		return last, next, err
	}
}

// requestOperation follows the droplets of a create or delete request.
func (s *Service) requestOperation(ctx context.Context, id string) (operation, error) {
	if !trail.RequestIDPattern.MatchString(id) {
		return nil, api.Invalid("name", id, "has no request id after requests.")
	}
	kv, head, err := s.Store.FindRequest(ctx, id)
	if err != nil || kv.Mod == 0 {
		return nil, cmp.Or(err, requestNotFound(id))
	}
	identity := auth.FromContext(ctx)
	isOthers := slices.ContainsFunc(slices.Sorted(maps.Keys(head.Pools)), func(pool string) bool { return !identity.Covers(pool) })
	if remade, err := s.Store.RecreatedPool(ctx, head.Pools); err != nil || remade != "" || isOthers {
		return nil, cmp.Or(err, requestNotFound(id))
	}
	var first txn.Request[struct {
		progress.Creation
		progress.Deletion
	}]
	if err := json.Unmarshal(kv.Value, &first); err != nil {
		return nil, fmt.Errorf("%s: %w", kv.Key, err)
	}
	switch made, gone := first.Answer.Creation, first.Answer.Deletion; {
	case made.Count > 0:
		f := progress.CreateFollower{Creation: made, ActiveRollout: s.Views.ActiveRollout}
		return func(st *inventory.State, _ time.Time) (m *pb.Operation, next time.Time, err error) {
			if f.Last, err = f.Progress(st); f.Last != nil {
				m = api.CreateOperation(f.Last)
			}
			return m, next, err
		}, nil
	case len(gone.Droplets) > 0:
		f := progress.NewDeleteFollower(gone)
		return func(st *inventory.State, _ time.Time) (m *pb.Operation, next time.Time, err error) {
			if f.Last = f.Progress(st); !f.Last.Done {
				err = f.CheckRejected(st)
			}
			return api.DeleteOperation(f.Last), next, err
		}, nil
	}
	return nil, requestNotFound(id)
}
