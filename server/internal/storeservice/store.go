package storeservice

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	catalog "github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/launchedetcd"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/condition"
)

// StoreAdmin initializes the Raft store and changes its members. Errors that wrap inventory.ErrRefused are user-facing, and mean that
// nothing changed. inventory.ErrUnavailable means that the members do not respond.
type StoreAdmin interface {
	// Init creates a store with this node as its first member. Unless forced, it fails if the account has droplets of an unknown cluster,
	// to which this node may belong.
	Init(ctx context.Context, force bool) (cluster string, err error)
	// Join adds this node to the token's store, and returns once it has caught up. With abandon, it discards its own single-node store.
	Join(ctx context.Context, token string, abandon bool) error
	// Token creates a join token for one node.
	Token(ctx context.Context, ttl time.Duration) (token string, expires time.Time, err error)
	// Tokens lists the valid join tokens. RevokeTokens revokes and returns those with the IDs, or all if none is given.
	Tokens(ctx context.Context) ([]inventory.JoinToken, error)
	RevokeTokens(ctx context.Context, ids ...string) ([]inventory.JoinToken, error)
	Members(ctx context.Context) (inventory.Membership, error)
	// Remove removes a member by node name or ID. Unless forced, it fails if the store would lose quorum.
	Remove(ctx context.Context, node string, force bool) error
	// StepDown transfers leadership to another member.
	StepDown(ctx context.Context) error
	// RotateKeys replaces each member's key.
	RotateKeys(ctx context.Context) error
}

const (
	// Kinds lists the store types for error messages.
	Kinds = "etcd or raft"
	// storeTimeout bounds a change of members; joinTimeout one that copies the store.
	storeTimeout = 45 * time.Second
	joinTimeout  = 10 * time.Minute
	// leadTimeout bounds the wait for a new leader after a step-down. An election takes less than 2 s.
	leadTimeout = 3 * time.Second
	leadPoll    = 100 * time.Millisecond

	minTTL, defaultTTL, maxTTL = time.Minute, time.Hour, 30 * 24 * time.Hour // of tokens
	maxToken                   = 4096
)

// IsKind reports whether name is a store type.
func IsKind(name string) bool { return name == "etcd" || name == "raft" }

var errNoRaft = &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonRaftNotConfigured, Subject: "raft.address",
	Message: "this node has no integrated store: set raft.address in its doproxy.yml to an address that other members can reach (such as " +
		"10.132.0.2:7477), and restart its agent"}

var errNoJoinTokens = &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonRaftNotConfigured, Subject: "raft.address",
	Message: "this node's store is etcd, which has no join tokens: to add a load balancer, run `doproxy setup doproxy.yml` on it, with " +
		"this node's file and the flags that the first setup printed. Only a migration to the integrated store needs raft.address"}

func storeRefused(node, message string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonStoreRefused, Claim: api.NothingChanged, Subject: api.NodeName(node),
		Message: message}
}

// requireAdmin returns the StoreAdmin, or an error if the node has no Raft store.
func (s *Service) requireAdmin() (StoreAdmin, error) {
	if name := launchedetcd.Name(s.Store.Mirror.State()); name != "" {
		return nil, storeRefused(s.Store.Node, "this command is for the integrated store, and the cluster runs on etcd: to add a load "+
			"balancer, run "+launchedetcd.Command(name)+" with a higher --nodes; to replace one, "+
			"see `doproxy help docs/etcd.md#replace-a-load-balancer`")
	}
	if s.StoreAdmin == nil {
		return nil, errNoRaft
	}
	return s.StoreAdmin, nil
}

// adminError gives an error of StoreAdmin or Migrator its code. Unlike other store errors, these keep their message.
func adminError(subject string, err error) error {
	outside, isOutside := errors.AsType[*inventory.NotMemberError](err)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, inventory.ErrRefused):
		return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonStoreRefused, Subject: subject, Cause: err, Message: err.Error()}
	case isOutside:
		return &api.Error{Code: codes.Unavailable, Reason: api.ReasonStoreUnavailable, Cause: err, Message: outside.Text}
	case errors.Is(err, inventory.ErrUnavailable):
		return &api.Error{Code: codes.Unavailable, Reason: api.ReasonStoreUnavailable, Retry: 2 * time.Second, Cause: err, Message: err.Error()}
	}
	return err
}

// changeStore runs a membership change with a timeout. If the outcome is unknown, fix tells the user how to check it.
func changeStore(ctx context.Context, limit time.Duration, subject, fix string, do func(context.Context) error) error {
	callCtx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := do(callCtx)
	if errors.Is(err, inventory.ErrNotMember) {
		return adminError(subject, err)
	}
	late := err != nil && ctx.Err() == nil && callCtx.Err() != nil
	if late || errors.Is(err, inventory.ErrUnavailable) && !errors.Is(err, inventory.ErrRefused) {
		text := err.Error()
		if late {
			text = fmt.Sprintf("timed out after %s (%s)", limit, text)
		}
		return &api.Error{Code: codes.Unavailable, Reason: api.ReasonOutcomeUnknown, Cause: err,
			Message: text + "; the change may still have been made: " + fix}
	}
	return adminError(subject, err)
}

func (s *Service) members(ctx context.Context, admin StoreAdmin) (m inventory.Membership, err error) {
	err = s.Store.Call(ctx, func(ctx context.Context) error {
		m, err = admin.Members(ctx)
		return err
	})
	return m, adminError("store", err)
}

// GetStore implements pb.StoreServiceServer. It responds even if the store is down.
func (s *Service) GetStore(ctx context.Context, req *pb.GetStoreRequest) (*pb.Store, error) {
	resp := &pb.Store{Type: s.StoreName, Node: api.NodeName(s.Store.Node), ReplacementWarning: s.ReplacementWarning()}
	if st := s.Store.Mirror.State(); inventory.Untrusted(st.Err) {
		resp.UntrustedReason = st.Err.Error()
	}
	if known := int(req.GetKnownFeatures()); known > 0 {
		st := s.Store.Mirror.State()
		resp.UnknownFeatures = append(st.FeaturesBeyond(known), launchedetcd.FeaturesBeyond(st, known)...)
	}
	if s.EtcdStatus != nil {
		resp.Etcd = etcdToProto(s.EtcdStatus(ctx))
	}
	if s.StoreAdmin == nil {
		return resp, nil
	}
	m, err := s.members(ctx, s.StoreAdmin)
	switch {
	case err == nil:
		resp.Membership = api.MembershipToProto(m)
	case ctx.Err() != nil:
		return nil, ctx.Err()
	default:
		resp.Error = err.Error()
	}
	return resp, nil
}

// InitStore implements pb.StoreServiceServer.
func (s *Service) InitStore(ctx context.Context, req *pb.InitStoreRequest) (*pb.InitStoreResponse, error) {
	admin, err := s.requireAdmin()
	if err != nil {
		return nil, err
	}
	resp := &pb.InitStoreResponse{Node: api.NodeName(s.Store.Node)}
	err = changeStore(ctx, storeTimeout, "store", "check doproxy store status before retrying", func(ctx context.Context) (err error) {
		resp.Cluster, err = admin.Init(ctx, req.GetForce())
		return err
	})
	if err != nil {
		return nil, err
	}
	if c := condition.NoCandidate(s.Store.Mirror.State()); c != nil {
		resp.Warning = condition.Describe(*c)
	}
	s.recordMember(ctx, catalog.StoreBegun, s.Store.Node, "a new store was initialized on "+s.Store.Node+", by request")
	return resp, nil
}

// JoinStore implements pb.StoreServiceServer. Its errors do not repeat the token.
func (s *Service) JoinStore(ctx context.Context, req *pb.JoinStoreRequest) (*pb.JoinStoreResponse, error) {
	admin, err := s.requireAdmin()
	if err != nil {
		return nil, err
	}
	token := strings.TrimSpace(req.GetToken())
	switch {
	case token == "":
		return nil, api.Invalid("token", "", "is missing: create one on a member (doproxy cluster token)")
	case len(token) > maxToken:
		return nil, api.Invalid("token", len(token), fmt.Sprintf("bytes exceed the limit of %d", maxToken))
	}
	if req.GetAbandon() {
		if err := s.checkAbandon(ctx, admin); err != nil {
			return nil, err
		}
	}
	err = changeStore(ctx, joinTimeout, "store", "check doproxy cluster member list before retrying with a new token",
		func(ctx context.Context) error {
			return admin.Join(ctx, token, req.GetAbandon())
		})
	if err != nil {
		return nil, err
	}
	s.recordMember(ctx, catalog.StoreJoined, s.Store.Node, s.Store.Node+" joined the store, by request")
	resp := &pb.JoinStoreResponse{Node: api.NodeName(s.Store.Node)}
	if m, err := s.members(ctx, admin); err == nil {
		resp.Membership = api.MembershipToProto(m)
	}
	return resp, nil
}

// checkAbandon returns an error if abandoning the store may orphan droplets. The store itself rejects it if there are other members.
// An inventory that was migrated away, or initialized by mistake on another cluster's node, may always be abandoned.
func (s *Service) checkAbandon(ctx context.Context, admin StoreAdmin) error {
	st := s.Store.Mirror.State()
	canRead := st.Listed && st.Err == nil
	switch {
	case canRead && st.Droplets.Len()+st.Upstreams.Len() == 0, errors.Is(st.Err, inventory.ErrWiped), errors.Is(st.Err, inventory.ErrMoved),
		!s.isOnlyMember(ctx, admin):
		return nil
	case !canRead:
		return storeRefused(s.Store.Node, fmt.Sprintf("the single-node store on %s cannot be read and may have droplets that would be orphaned: "+
			"try again", s.Store.Node))
	}
	return storeRefused(s.Store.Node, fmt.Sprintf("the single-node store on %s has %d droplets that would be orphaned: "+
		"scale its pools to 0 first", s.Store.Node, st.Droplets.Len()+st.Upstreams.Len()))
}

// isOnlyMember reports whether this node is the store's only member, ignoring absent ones.
func (s *Service) isOnlyMember(ctx context.Context, admin StoreAdmin) bool {
	m, err := s.members(ctx, admin)
	others := matching(m.Members, func(one inventory.StoreMember) bool { return one.Node != s.Store.Node && !one.Absent })
	return err == nil && len(others) == 0
}

// CreateJoinToken implements pb.StoreServiceServer. If the response is lost, the token expires unused.
func (s *Service) CreateJoinToken(ctx context.Context, req *pb.CreateJoinTokenRequest) (*pb.CreateJoinTokenResponse, error) {
	admin, err := s.requireAdmin()
	if errors.Is(err, errNoRaft) {
		return nil, errNoJoinTokens
	}
	if err != nil {
		return nil, err
	}
	var v api.Violations
	v.CheckDuration("ttl", req.GetTtl(), minTTL, maxTTL)
	if err := v.Err(); err != nil {
		return nil, err
	}
	resp := &pb.CreateJoinTokenResponse{}
	err = s.Store.Call(ctx, func(ctx context.Context) error {
		token, expires, err := admin.Token(ctx, cmp.Or(req.GetTtl().AsDuration(), defaultTTL))
		resp.Token, resp.ExpireTime = token, api.Timestamp(expires)
		return err
	})
	if err != nil {
		return nil, adminError("store", err)
	}
	return resp, nil
}

// RemoveMember implements pb.StoreServiceServer. It computes the remaining members for the preview. The store's leader repeats the
// checks.
func (s *Service) RemoveMember(ctx context.Context, req *pb.RemoveMemberRequest) (*pb.RemoveMemberResponse, error) {
	admin, err := s.requireAdmin()
	if err != nil {
		return nil, err
	}
	name, err := parseMember("node", req.GetNode())
	if err != nil {
		return nil, err
	}
	now, err := s.members(ctx, admin)
	if err != nil {
		return nil, err
	}
	gone, left, err := withoutMember(now, name)
	if err != nil {
		return nil, err
	}
	voters, healthy := votersOf(left)
	stops := healthy < quorum(voters)
	switch {
	case voters == 0:
		return nil, storeRefused(gone.Node, fmt.Sprintf("%s is the only voter, so removing it would destroy the store: join another node first",
			gone.Node))
	case stops && !req.GetForce():
		return nil, storeRefused(gone.Node, fmt.Sprintf("without %s the store would lose quorum, with %d of %d voters healthy: repair the "+
			"others or join more nodes first", gone.Node, healthy, voters))
	}
	resp := &pb.RemoveMemberResponse{Removed: api.MemberToProto(gone), Remaining: api.MembershipToProto(left), LosesQuorum: stops}
	resp.Etag = removalETag(gone, left, stops)
	switch {
	case req.GetEtag() != "" && req.GetEtag() != resp.Etag:
		return nil, apierror.PlanChanged(resp.Etag)
	case req.GetValidateOnly():
		return resp, nil
	}
	if gone.Node == s.Store.Node { // it can write nothing into the store afterwards
		s.recordMember(ctx, catalog.StoreRemoved, gone.Node, gone.Node+" is leaving the store, by request")
	}
	err = changeStore(ctx, storeTimeout, api.NodeName(gone.Node), "check doproxy cluster member list before retrying",
		func(ctx context.Context) error {
			return admin.Remove(ctx, name, req.GetForce())
		})
	if err != nil {
		return nil, err
	}
	if gone.Node != s.Store.Node {
		s.recordMember(ctx, catalog.StoreRemoved, gone.Node, gone.Node+" was removed from the store, by request")
		if err := s.forgetRemovedNode(ctx, gone.Node, left); err != nil {
			s.Logger.Warn("a node that was removed from the store is still in the inventory: see `doproxy node delete`",
				"node", gone.Node, "error", err)
		}
	}
	return resp, nil
}

// StepDown implements pb.StoreServiceServer.
func (s *Service) StepDown(ctx context.Context, _ *pb.StepDownRequest) (*pb.StepDownResponse, error) {
	admin, err := s.requireAdmin()
	if err != nil {
		return nil, err
	}
	before, err := s.members(ctx, admin)
	if err != nil {
		return nil, err
	}
	err = changeStore(ctx, storeTimeout, "store", "check doproxy cluster member list before retrying", admin.StepDown)
	if err != nil {
		return nil, err
	}
	resp := &pb.StepDownResponse{PreviousLeader: leaderOf(before)}
	resp.Leader = s.successor(ctx, admin, resp.PreviousLeader)
	s.recordMember(ctx, catalog.StoreSteppedDown, s.Store.Node, "store leadership was transferred, by request")
	return resp, nil
}

// RotateKeys implements pb.StoreServiceServer.
func (s *Service) RotateKeys(ctx context.Context, _ *pb.RotateKeysRequest) (*pb.RotateKeysResponse, error) {
	admin, err := s.requireAdmin()
	if err != nil {
		return nil, err
	}
	err = changeStore(ctx, storeTimeout, "store", "check the keys in doproxy cluster member list before retrying", admin.RotateKeys)
	if err != nil {
		return nil, err
	}
	s.recordMember(ctx, catalog.StoreKeysRotated, s.Store.Node, "the keys of all store members were rotated, by request")
	resp := &pb.RotateKeysResponse{}
	if m, err := s.members(ctx, admin); err == nil {
		resp.Membership = api.MembershipToProto(m)
	}
	return resp, nil
}

// successor waits for a leader other than the previous one, which briefly still reports itself. It returns "" after leadTimeout.
func (s *Service) successor(ctx context.Context, admin StoreAdmin, former string) string {
	ctx, cancel := context.WithTimeout(ctx, leadTimeout)
	defer cancel()
	for tick := time.Tick(leadPoll); ; {
		if m, err := s.members(ctx, admin); err == nil {
			if leader := leaderOf(m); leader != "" && leader != former {
				return leader
			}
		}
		select {
		case <-ctx.Done():
			return ""
		case <-tick:
		}
	}
}

func (s *Service) recordMember(ctx context.Context, event inventory.EventType, node, message string) {
	s.Store.RecordEvent(ctx, inventory.Event{Type: event, Node: node, Message: message})
}
