package raft

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/internal/model/hexid"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/raft/consensus"
	"github.com/doproxy/doproxy/inventory/raft/membership"
	"github.com/doproxy/doproxy/inventory/raft/pki"
	"github.com/doproxy/doproxy/inventory/raft/transport"
	storev1 "github.com/doproxy/doproxy/proto/doproxy/store/v1"
)

// newIdentity returns the identity of a new server of this node.
func (n *Node) newIdentity(cluster string) membership.Identity {
	return membership.Identity{ID: n.opts.Name + "-" + hexid.Random(4), Node: n.opts.Name, Cluster: cluster, Plain: n.opts.Plain}
}

// Init begins a new store, of which this node is the first member. It returns the store's
// id once the store takes writes.
func (n *Node) Init(ctx context.Context) (cluster string, err error) {
	n.transition.Lock()
	defer n.transition.Unlock()
	switch s := n.state.Load(); s.phase {
	case expelled:
		return "", s.reason
	case running:
		return "", inventory.Refuse("node %s is already a member of store %s", n.opts.Name, s.replica.id.Cluster)
	}
	if err := n.checkVacant(false); err != nil {
		return "", err
	}
	if err := n.checkPort(); err != nil {
		return "", err
	}
	id := n.newIdentity(hexid.Random(6))
	id.Founder = true
	var credentials membership.Credentials
	if !id.Plain {
		if credentials.Key, _, err = pki.NewRequest(id.ID); err != nil {
			return "", err
		}
	}
	if err := n.dir.Claim(id, credentials); err != nil {
		return "", err
	}
	if err := n.start(); err != nil {
		return "", err
	}
	_, err = n.List(ctx, "")
	return id.Cluster, err
}

// checkPort fails if a member could not listen at this node's address. It is called before
// anything is written or a token is used: what is half begun takes a restart.
func (n *Node) checkPort() error {
	if n.state.Load().replica != nil {
		return nil // it has the port, and gives it up
	}
	l, err := net.Listen("tcp", n.opts.Listen)
	if err != nil {
		return fmt.Errorf("raft.listen: %w", err)
	}
	return l.Close()
}

// checkVacant refuses a membership beside one that lasts. With abandon, it lets one pass
// that is the only one of its store. n.transition is held.
func (n *Node) checkVacant(abandon bool) error {
	if n.ctx.Err() != nil {
		return consensus.ErrClosed
	}
	s := n.state.Load()
	switch s.phase {
	case vacant:
		return n.dir.CheckUnused()
	case diskFull:
		return inventory.Refuse("node %s is already a member of a store, and cannot write to its disk: %v", n.opts.Name, s.reason)
	case expelled:
		return nil
	}
	switch r := s.replica; {
	case !r.isAlone():
		return inventory.Refuse("node %s is already a member of store %s: remove it there before joining another "+
			"(`doproxy cluster member delete %[1]s`). If it was just removed or excluded by a recovery, try again in a moment",
			n.opts.Name, r.id.Cluster)
	case !abandon:
		return inventory.Refuse("node %s is the only member of store %s: if that store was created by mistake, discard it with `doproxy "+
			"cluster join --abandon`", n.opts.Name, r.id.Cluster)
	}
	return nil
}

// vacate sets the data of a membership aside that checkVacant let pass. n.transition is held.
func (n *Node) vacate() error {
	s := n.state.Load()
	reason := s.reason
	switch s.phase {
	case vacant:
		return nil
	case running:
		reason = errors.New("it was abandoned to join another store")
		n.setState(state{phase: vacant})
		if err := s.replica.stop(); err != nil {
			n.logger.Warn("stopping the previous membership", "error", err)
		}
	}
	aside, err := n.dir.SetAside()
	if err != nil {
		return err
	}
	n.setState(state{phase: vacant})
	n.logger.Warn("archived the previous membership's data", "directory", aside, "reason", reason)
	return nil
}

// Join makes this node a member of the store that the token is of. It returns when the
// member has what the others have. With abandon, a store of which this node is the only
// member is given up for it. left, if not nil, is called when nothing of a former store is
// to be read any more, and nothing of this one yet.
func (n *Node) Join(ctx context.Context, token string, abandon bool, left func()) error {
	t, err := parseGoodToken(token)
	if err != nil {
		return err
	}
	if t.IsPlain() != n.opts.Plain {
		return inventory.Refuse("raft.plain is %t on this node, which does not match the store that issued the token", n.opts.Plain)
	}
	if r := n.state.Load().replica; r != nil && r.id.Cluster == t.Cluster && !r.isAlone() {
		if isBack, err := n.confirmMembership(ctx, r, t); isBack || err != nil {
			return err
		}
	}
	n.transition.Lock()
	defer n.transition.Unlock()
	if err := n.checkVacant(abandon); err != nil {
		return err
	}
	if err := n.checkPort(); err != nil {
		return err
	}
	id := n.newIdentity(t.Cluster)
	credentials, peers, err := n.requestAdmission(ctx, t, id)
	if err != nil {
		return err
	}
	if err := n.vacate(); err != nil {
		return err
	}
	if left != nil {
		left()
	}
	if err := errors.Join(n.dir.RemoveAuthorityKey(), n.dir.SavePeers(peers)); err != nil {
		return err
	}
	if err := n.dir.Claim(id, credentials); err != nil {
		return err
	}
	if err := n.start(); err != nil {
		return err
	}
	return n.awaitAdmission(ctx)
}

// firstContactTime is how long a new member waits for the leader's first heartbeat. Copying the store may take much longer.
const firstContactTime = 15 * time.Second

// awaitAdmission waits until the new replica has what the others have. If they refuse it,
// what the join wrote is removed. n.transition is held.
func (n *Node) awaitAdmission(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(firstContactTime, func() {
		if r, err := n.currentReplica(); err == nil && r.raft.LastContact().IsZero() {
			cancel()
		}
	}).Stop()
	for {
		r, err := n.currentReplica()
		if err != nil {
			return err
		}
		if refusal := r.registrar.Refusal(); refusal != nil {
			n.setState(state{phase: vacant})
			return errors.Join(refusal, r.stop(), n.dir.Clear())
		}
		if err := r.catchUp(ctx); err == nil {
			return nil
		}
		select {
		case <-n.ctx.Done():
			return consensus.ErrClosed
		case <-ctx.Done():
			return fmt.Errorf("%w: this node has joined, but has no data from the leader yet: allow TCP connections from the other members "+
				"to raft.address %s in the firewall, and the join completes automatically", inventory.ErrUnavailable, n.opts.Address)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// confirmMembership asks the members that a token names, whose addresses and keys may be newer
// than all that a replica knows, whether it is one of theirs. If they went on without it, it
// is expelled. isBack says that it had no leader, and has one again.
func (n *Node) confirmMembership(ctx context.Context, r *replica, t pki.Token) (isBack bool, err error) {
	_, leader := r.raft.LeaderWithID()
	for deadline := time.Now().Add(n.opts.Timeout); ; {
		if leader == "" && len(t.Keys) > 0 {
			r.registry.UsePeers(membership.Peers{Token: t})
			r.registrar.LearnKeys(ctx, t.Addresses)
		}
		answers := r.registrar.RegisterAt(ctx, t.Addresses)
		if why := membership.ExpelledBy(answers); why != nil {
			n.expel(r, why)
			return false, nil
		}
		switch {
		case len(answers) == 0, slices.Contains(answers, nil) && leader != "":
			return false, nil
		case slices.Contains(answers, nil):
			return true, n.retry(ctx, "joining", func(ctx context.Context, r *replica) error { return r.catchUp(ctx) })
		case ctx.Err() != nil:
			return false, ctx.Err()
		case time.Now().After(deadline):
			return false, fmt.Errorf("%w: node %s is a member of store %s, and no member listed in the token could confirm whether it still is: %w",
				inventory.ErrUnavailable, n.opts.Name, r.id.Cluster, errors.Join(answers...))
		}
		select {
		case <-ctx.Done():
		case <-r.ctx.Done(): // it was expelled meanwhile, or closed
			return false, nil
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// requestAdmission trades a token for the place of a new member. It returns what that proves
// itself with, and who the others are.
func (n *Node) requestAdmission(ctx context.Context, t pki.Token, id membership.Identity) (
	c membership.Credentials, others membership.Peers, err error) {
	request := &storev1.JoinRequest{
		TokenId: t.ID, Secret: t.Secret, Node: n.opts.Name, Address: n.opts.Address, Id: id.ID, Inventory: n.opts.Inventory,
	}
	if !id.Plain {
		if c.Key, request.Csr, err = pki.NewRequest(id.ID); err != nil {
			return c, others, err
		}
	}
	response, err := n.requestJoin(ctx, t, request)
	if err != nil {
		return c, others, err
	}
	c.CA, c.Certificate = response.Ca, response.Certificate
	others = membership.Peers{Addresses: t.Addresses, Keys: map[string][][]byte{}, Authority: len(response.Ca) > 0}
	for _, m := range response.Members {
		others.Keys[m.Id] = m.Keys
	}
	return c, others, nil
}

func (n *Node) requestJoin(ctx context.Context, t pki.Token, request *storev1.JoinRequest) (*storev1.JoinResponse, error) {
	join := func(ctx context.Context, c storev1.JoinServiceClient) (*storev1.JoinResponse, error) {
		return c.Join(ctx, request)
	}
	return askWithToken(ctx, t, n.opts.dial, 2*n.opts.Timeout, join)
}

// askWithToken asks one member that a token names after the other.
func askWithToken[T any](ctx context.Context, t pki.Token, dial transport.Dialer, timeout time.Duration,
	ask func(context.Context, storev1.JoinServiceClient) (T, error)) (none T, err error) {
	var hasOtherKeys atomic.Bool // a member that answers
	security := pki.JoiningTLS(t)
	verify := security.VerifyConnection
	security.VerifyConnection = func(state tls.ConnectionState) error {
		err := verify(state)
		if err != nil {
			hasOtherKeys.Store(true)
		}
		return err
	}
	if t.IsPlain() {
		security = nil
	}
	errs := []error{errors.New("no member admitted this node")}
	for _, address := range t.Addresses {
		conn, err := transport.DialJoin(dial, address, security)
		if err != nil {
			return none, err
		}
		callCtx, cancel := context.WithTimeout(ctx, timeout)
		response, err := ask(callCtx, storev1.NewJoinServiceClient(conn))
		cancel()
		conn.Close()
		switch s := status.Convert(err); {
		case err == nil:
			return response, nil
		case s.Code() == codes.FailedPrecondition:
			return none, inventory.Refuse("%s", s.Message())
		case s.Code() == codes.Unimplemented:
			errs = append(errs, fmt.Errorf("%s runs an earlier version of doproxy that does not support this request: upgrade it first", address))
		default:
			errs = append(errs, fmt.Errorf("%s: %s", address, s.Message()))
		}
	}
	if hasOtherKeys.Load() {
		return none, inventory.Refuse("the members' keys do not match the token: they were rotated (`doproxy cluster rotate-ca`), or the " +
			"token belongs to another store; create a new token with `doproxy cluster token`")
	}
	return none, fmt.Errorf("%w: %w", inventory.ErrUnavailable, errors.Join(errs...))
}
