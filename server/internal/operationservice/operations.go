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
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/pending"
	"github.com/doproxy/doproxy/server/internal/progress"
	"github.com/doproxy/doproxy/server/internal/scope"
	"github.com/doproxy/doproxy/server/internal/trail"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// operation returns the progress of some work, and when to evaluate it again if the state does not change (zero for never). An error
// explains why it cannot complete. It is stateful, so each watcher needs its own.
type operation func(st *inventory.State, now time.Time) (m *pb.Operation, next time.Time, err error)

// at evaluates the operation and fills in its name, outcome and error. The message is nil if the work does not exist.
func (o operation) at(name string, st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
	m, next, err := o(st, now)
	if m == nil && api.HasReason(err, api.ReasonOverridden) {
		m = new(pb.Operation) // for the outcome
	}
	if m == nil {
		return nil, next, err
	}
	m.Name = name
	if err != nil || m.State == pb.Operation_STATE_SUCCEEDED {
		m = proto.CloneOf(m) // the operation may have returned it before
		err = describeEnd(m, err)
	}
	return m, next, err
}

// WatchOperation implements pb.OperationServiceServer.
func (s *Service) WatchOperation(req *pb.WatchOperationRequest, stream grpc.ServerStreamingServer[pb.Operation]) error {
	ctx := stream.Context()
	// A lagging mirror would show the state before the request. If the store is down, use the mirror anyway.
	_, _ = s.Store.CatchUp(ctx)
	follow, err := s.watchNamed(ctx, req.GetName())
	if err != nil {
		return err
	}
	var last *pb.Operation
	return s.Store.FollowUntil(ctx, func(*inventory.State) (next time.Time, done bool, err error) {
		st, err := s.Store.State()
		if err != nil {
			return next, false, err
		}
		m, next, err := follow(st, time.Now())
		if m != nil && !proto.Equal(m, last) {
			last = m
			if err := stream.Send(m); err != nil {
				return next, false, err
			}
		}
		return next, m.GetState() == pb.Operation_STATE_SUCCEEDED, err
	})
}

// watchNamed parses a name in one of the forms of operation_service.proto. The result takes the whole state, and returns what to send.
func (s *Service) watchNamed(ctx context.Context, name string) (_ operation, err error) {
	id := strings.TrimPrefix(name, "operations/")
	var o operation
	switch collection, rest, _ := strings.Cut(id, "."); {
	case collection == "changes":
		return s.changeOperation(ctx, rest)
	case collection == "requests":
		return s.requestOperation(ctx, name, rest)
	case collection == "siteCertificates" && rest != "":
		o, err = s.certificateOperationOf(ctx, inventory.CanonicalHost(rest))
	default:
		o = s.parseOperation(id)
	}
	if pool, generation, ok := parseRollout(id); ok {
		err = s.checkGeneration(ctx, pool, generation)
	}
	if o == nil && err == nil {
		err = api.Invalid("name", name,
			"is not an operation name such as pools.web.size: list them with `doproxy operation list` (ListOperations)")
	}
	return o.forCaller(ctx, name), err
}

// forCaller returns an operation that sees only the caller's pools, and whose messages are complete.
func (o operation) forCaller(ctx context.Context, name string) operation {
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		return o.at(name, scope.Visible(ctx, st), now)
	}
}

// parseOperation returns the operation with an ID that needs no lookup, or nil.
func (s *Service) parseOperation(id string) operation {
	if pool, generation, ok := parseRollout(id); ok {
		if generation == 0 {
			return withReleaseEnding(pool, awaitFirstRelease(pool, s.releaseOperation(pool, 0, s.awaitSize)))
		}
		return withReleaseEnding(pool, s.releaseOperation(pool, generation, s.awaitSize))
	}
	collection, rest, _ := strings.Cut(id, ".")
	subject, kind, _ := strings.Cut(rest, ".")
	switch {
	case id == api.OperationRestart:
		return restartOperation()
	case collection == api.SettingsName:
		if w := pending.Watch(rest); w != nil {
			return w.Progress
		}
	case collection == "reservedIps":
		if f, ok := parseMove(rest); ok {
			return f.Operation
		}
	case collection == "droplets" && (kind == "serving" || kind == "adopted"):
		if count, err := strconv.ParseInt(subject, 10, 32); err == nil && count >= 0 {
			return adoptionOperation(int32(count), kind == "adopted")
		}
	case inventory.ValidName(subject) != nil:
	case collection == "nodes" && kind == api.OperationDrain:
		return drainOperation(subject)
	case collection == "pools":
		return s.parsePoolOperation(subject, kind)
	}
	return nil
}

func (s *Service) parsePoolOperation(pool, kind string) operation {
	switch parts := strings.Split(kind, "."); {
	case slices.Contains([]string{api.OperationSize, api.OperationApply, api.OperationRebalance}, kind):
		return s.poolOperation(pool, kind)
	case kind == api.OperationVerdict:
		return withEnding(change.Step{Kind: change.Verdict, Pool: pool, Before: change.UnknownBaseline()}, s.verdictStep(pool))
	case len(parts) != 2:
	case parts[0] == api.OperationDrain, parts[0] == progress.OperationUndrain:
		return (&progress.MemberFollower{Pool: pool, ID: parts[1], IsUndrain: parts[0] == progress.OperationUndrain}).Operation
	}
	return nil
}

// parseRollout parses "pools.{pool}.rollout", which may end with ".{generation}".
func parseRollout(id string) (pool string, generation int64, ok bool) {
	parts := strings.SplitN(id, ".", 4)
	switch {
	case len(parts) < 3, parts[0] != "pools", inventory.ValidName(parts[1]) != nil, parts[2] != api.OperationRollout:
		return "", 0, false
	case len(parts) == 3:
		return parts[1], 0, true
	}
	generation, err := strconv.ParseInt(parts[3], 10, 64)
	return parts[1], generation, err == nil && generation > 0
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
			add(s.rolloutOperation(p.Name, 0, s.awaitSize(p.Name)), "pools", p.Name, api.OperationRollout)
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
	hosts := hostcert.New(st, time.Now())
	for _, host := range st.SiteNames() {
		add(certificateOperation(host, func(*inventory.State, time.Time) *hostcert.Table { return hosts }), "siteCertificates", host)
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

// requestOperation follows the change of a request. Until a create or delete has succeeded, it follows the droplets as they are now, so
// that a repeated command resumes waiting.
func (s *Service) requestOperation(ctx context.Context, name, id string) (operation, error) {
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
	var first txn.Request[json.RawMessage]
	if err := json.Unmarshal(kv.Value, &first); err != nil {
		return nil, fmt.Errorf("%s: %w", kv.Key, err)
	}
	if o := s.dropletsOperation(first.Answer); o != nil && s.StoredSuccess(ctx, first.Operation) == nil {
		return o.forCaller(ctx, name), nil
	}
	if first.Operation == "" {
		return nil, requestWithoutOperation(id, first.Target)
	}
	return s.watchNamed(ctx, first.Operation)
}
