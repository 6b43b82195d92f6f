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

// at evaluates the list and fills in its operation's name, outcome and error. The message is nil if the work does not exist.
func (list waits) at(name string, st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
	m, next, err := list.progress(st, now)
	if m == nil && api.HasReason(err, api.ReasonOverridden) {
		m = new(pb.Operation) // for the outcome
	}
	if m == nil {
		return nil, next, err
	}
	m.Name = name
	if err != nil || m.State == pb.Operation_STATE_SUCCEEDED {
		m = proto.CloneOf(m) // a wait may have returned it before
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
	var list waits
	switch collection, rest, _ := strings.Cut(id, "."); {
	case collection == "changes":
		return s.changeOperation(ctx, rest)
	case collection == "requests":
		return s.requestOperation(ctx, name, rest)
	case collection == "siteCertificates" && rest != "":
		list, err = s.certificateWaits(ctx, inventory.CanonicalHost(rest))
	default:
		list = s.parseOperation(id)
	}
	if pool, generation, ok := parseRollout(id); ok {
		err = s.checkGeneration(ctx, pool, generation)
	}
	if list == nil && err == nil {
		err = api.Invalid("name", name,
			"is not an operation name such as pools.web.size: list them with `doproxy operation list` (ListOperations)")
	}
	return list.forCaller(ctx, name), err
}

// forCaller returns an operation that sees only the caller's pools, and whose messages are complete.
func (list waits) forCaller(ctx context.Context, name string) operation {
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		return list.at(name, scope.Visible(ctx, st), now)
	}
}

// parseOperation returns the waits of an operation whose ID needs no lookup, or nil.
func (s *Service) parseOperation(id string) waits {
	if pool, generation, ok := parseRollout(id); ok {
		return s.releaseWaits(pool, generation, untilSize)
	}
	collection, rest, _ := strings.Cut(id, ".")
	subject, kind, _ := strings.Cut(rest, ".")
	switch {
	case id == api.OperationRestart:
		return waits{&restartWait{}}
	case collection == api.SettingsName:
		if w := pending.Watch(rest); w != nil {
			return waits{operation(w.Progress)}
		}
	case collection == "reservedIps":
		if f, ok := parseMove(rest); ok {
			return waits{operation(f.Operation)}
		}
	case collection == "droplets" && (kind == "serving" || kind == "adopted"):
		if count, err := strconv.ParseInt(subject, 10, 32); err == nil && count >= 0 {
			return waits{&adoptionWait{count: int32(count), isAdopted: kind == "adopted"}}
		}
	case inventory.ValidName(subject) != nil:
	case collection == "nodes" && kind == api.OperationDrain:
		return waits{&drainWait{node: subject}}
	case collection == "pools":
		return s.parsePoolOperation(subject, kind)
	}
	return nil
}

func (s *Service) parsePoolOperation(pool, kind string) waits {
	switch parts := strings.Split(kind, "."); {
	case kind == api.OperationSize:
		return s.sizeWaits(pool)
	case kind == api.OperationApply:
		return s.applyWaits(change.Step{Pool: pool})
	case kind == api.OperationRebalance:
		return s.rebalanceWaits(pool)
	case kind == api.OperationVerdict:
		return waits{lastVerdict{s.Views, pool}, &ending{step: change.Step{Kind: change.Verdict, Pool: pool, Before: change.UnknownBaseline()}}}
	case len(parts) != 2:
	case parts[0] == api.OperationDrain, parts[0] == progress.OperationUndrain:
		f := &progress.MemberFollower{Pool: pool, ID: parts[1], IsUndrain: parts[0] == progress.OperationUndrain}
		return waits{operation(f.Operation)}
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

// candidateKinds returns the operations of which a pool lists the first that is in progress.
func (s *Service) candidateKinds(st *inventory.State, p *inventory.Pool, now time.Time) []string {
	switch {
	case p.Rebalance != nil:
		return []string{api.OperationRebalance}
	case s.isApplied(st, p, now): // that includes its size
		return nil
	}
	return []string{api.OperationSize, api.OperationApply}
}

// isApplied reports whether watching a pool's apply operation would succeed immediately.
func (s *Service) isApplied(st *inventory.State, p *inventory.Pool, now time.Time) bool {
	m, _, err := s.applyWaits(change.Step{Pool: p.Name}).progress(st, now)
	return err == nil && m.GetState() == pb.Operation_STATE_SUCCEEDED
}

func (s *Service) appliedPools(st *inventory.State, now time.Time) (names []string) {
	for _, p := range st.SortedPools() {
		if s.isApplied(st, p, now) {
			names = append(names, api.PoolName(p.Name))
		}
	}
	return names
}

// operations returns the operations in progress, sorted by name.
func (s *Service) operations(st *inventory.State, now time.Time) (all []*pb.Operation) {
	add := func(list waits, parts ...string) bool {
		m, _, _ := list.at(api.OperationName(parts...), st, now)
		if m.GetMessage() == "" || m.GetState() == pb.Operation_STATE_SUCCEEDED {
			return false
		}
		m.Details = nil
		all = append(all, m)
		return true
	}
	for _, p := range st.SortedPools() {
		if r := st.Rollouts.Get(p.Name); release.IsInProgress(r) {
			add(waits{s.newRolloutWait(p.Name, 0, untilSize)}, "pools", p.Name, api.OperationRollout)
		}
		for _, kind := range s.candidateKinds(st, p, now) {
			if add(s.parsePoolOperation(p.Name, kind), "pools", p.Name, kind) {
				break
			}
		}
	}
	for _, name := range slices.Sorted(st.Members.Keys()) {
		if !st.Members.Get(name).Drained.IsZero() {
			add(waits{&drainWait{node: name}}, "nodes", name, api.OperationDrain)
		}
	}
	hosts := hostcert.New(st, time.Now())
	cached := func(*inventory.State, time.Time) *hostcert.Table { return hosts }
	for _, host := range st.SiteNames() {
		add(waits{&certificateWait{host: host, tables: cached}}, "siteCertificates", host)
	}
	if st.Restart.IsUnderWay() {
		add(waits{&restartWait{}}, api.OperationRestart)
	}
	for _, address := range api.SortedAddresses(st.Assignments) {
		a := st.Assignments.Get(address)
		if a.Want != "" || a.Node != "" && a.Verified.IsZero() {
			id := api.MoveID(api.ReservedIPToProto(address, a))
			if f, ok := parseMove(strings.TrimPrefix(id, "reservedIps.")); ok {
				add(waits{operation(f.Operation)}, id)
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

// adoptionWait waits until count droplets of a rebuilt inventory serve or, with isAdopted, are recorded.
type adoptionWait struct {
	count     int32
	isAdopted bool
	last      *pb.Operation
	since     time.Time // when last changed
}

func (w *adoptionWait) evaluate(st *inventory.State, _ status, now time.Time) status {
	adopted, serving := int32(0), int32(0)
	for d := range st.Droplets.Values() {
		if adopted++; d.Phase == inventory.Serving {
			serving++
		}
	}
	isDone := serving >= w.count || w.isAdopted && adopted >= w.count
	m := api.AdoptionOperation(w.count, adopted, serving, isDone && st.Err == nil) // a copy of the lost inventory does not count
	if !proto.Equal(m, w.last) {
		w.last, w.since = proto.CloneOf(m), now
	}
	if m.State == pb.Operation_STATE_SUCCEEDED {
		return status{op: m}
	}
	next := w.since.Add(adoptionStallTimeout)
	if !now.Before(next) {
		why := fmt.Sprintf("%s, with no progress for %v; the operation continues", m.Message, adoptionStallTimeout)
		return status{op: m, err: api.OperationStalled(why,
			"run `doproxy status` to see what blocks it, and `doproxy verify` to see what is missing")}
	}
	return status{op: m, next: next}
}

// drainWait follows a node's drain.
type drainWait struct {
	node     string
	follower *progress.DrainFollower
	last     *pb.Operation
}

func (w *drainWait) evaluate(st *inventory.State, _ status, now time.Time) status {
	if w.follower == nil {
		w.follower = &progress.DrainFollower{Name: w.node}
		if member := st.Members.Get(w.node); member != nil { // its DNS records may already be removed
			longest := st.Settings.Ingress.LongestTTL()
			w.follower.Expire = now.Add(min(longest, longest-now.Sub(member.Drained)))
		}
	}
	m, next, err := w.follower.Progress(st, now)
	if m != nil && !proto.Equal(m, w.last.GetDrain()) { // report the remaining TTL only once
		w.last = api.DrainOperation(m, now)
	}
	return status{op: w.last, next: next, err: err}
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
	if list := s.dropletWaits(first.Answer); list != nil && s.StoredSuccess(ctx, first.Operation) == nil {
		return list.forCaller(ctx, name), nil
	}
	if first.Operation == "" {
		return nil, requestWithoutOperation(id, first.Target)
	}
	return s.watchNamed(ctx, first.Operation)
}
