package etcd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/doproxy/doproxy/internal/model/storeaccess"
	"github.com/doproxy/doproxy/inventory"
)

// credentials send a token with each call, which etcd gives for a user name and a
// password. The client itself (clientv3, streamClientInterceptor) gets another token for
// each stream, and etcd checks the password each time, which costs a bcrypt. credentials
// use a token until etcd refuses it.
type credentials struct {
	username, password string
	// conn reaches every member. A call to a single member gets its token there too, so that a dead one does not hold up the other calls.
	conn *grpc.ClientConn

	token          atomic.Pointer[string]
	refused        atomic.Pointer[refusal]
	authenticating chan struct{} // has room for the one call that gets a token
	budget         hedgeBudget
}

// refusal is etcd's answer to a wrong user name or password.
type refusal struct {
	err error
	at  time.Time
}

// slowPassword is how long etcd may take to check a password before another member is
// asked too. A check takes a processor a tenth of a second, so to ask sooner would make a
// busy etcd busier.
const slowPassword = 3 * time.Second

// refusedFor is how long a refusal is returned without asking etcd again.
const refusedFor = 5 * time.Second

func newCredentials(username, password string) *credentials {
	return &credentials{
		username: username, password: password, authenticating: make(chan struct{}, 1), budget: hedgeBudget{after: slowPassword},
	}
}

const authenticate = "/etcdserverpb.Auth/Authenticate"

// interceptUnary is a grpc.UnaryClientInterceptor.
func (c *credentials) interceptUnary(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn,
	invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if method == authenticate {
		return invoke(ctx, method, req, reply, cc, opts...)
	}
	for isRetry := false; ; isRetry = true {
		token, err := c.currentToken(ctx)
		if err != nil {
			return err
		}
		err = invoke(withToken(ctx, token), method, req, reply, cc, opts...)
		if err == nil || isRetry || !isTokenRefused(rpctypes.ErrorDesc(err)) {
			return err
		}
		c.forget(token)
	}
}

// interceptStream is a grpc.StreamClientInterceptor.
func (c *credentials) interceptStream(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string,
	open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	token, err := c.currentToken(ctx)
	if err != nil {
		return nil, err
	}
	s, err := open(withToken(ctx, token), desc, cc, method, opts...)
	if err != nil {
		return nil, err
	}
	return &tokenStream{ClientStream: s, credentials: c, token: token}, nil
}

// tokenStream notices when its token is refused, so that the next stream gets another.
type tokenStream struct {
	grpc.ClientStream
	credentials *credentials
	token       *string
}

// RecvMsg implements grpc.ClientStream.
func (s *tokenStream) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	reason := ""
	if err != nil {
		reason = rpctypes.ErrorDesc(err)
	} else if r, ok := m.(*etcdserverpb.WatchResponse); ok {
		reason = r.GetCancelReason()
	}
	if isTokenRefused(reason) {
		s.credentials.forget(s.token)
	}
	return err
}

// isTokenRefused says whether a call was refused because of its token, so that it may
// succeed with another. etcd gives the reason for the end of a watch as text only.
func isTokenRefused(reason string) bool {
	for _, err := range []error{rpctypes.ErrInvalidAuthToken, rpctypes.ErrAuthOldRevision, rpctypes.ErrUserEmpty} {
		if strings.Contains(reason, rpctypes.ErrorDesc(err)) {
			return true
		}
	}
	return false
}

func withToken(ctx context.Context, token *string) context.Context {
	if *token == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, *token)
}

// forget drops a token, unless there is a newer one.
func (c *credentials) forget(token *string) { c.token.CompareAndSwap(token, nil) }

// currentToken returns the token. If there is none, one call at a time gets one from etcd.
func (c *credentials) currentToken(ctx context.Context) (*string, error) {
	if token := c.token.Load(); token != nil {
		return token, nil
	}
	select {
	case c.authenticating <- struct{}{}:
		defer func() { <-c.authenticating }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if token := c.token.Load(); token != nil {
		return token, nil
	}
	if r := c.refused.Load(); r != nil && time.Since(r.at) < refusedFor {
		return nil, r.err
	}
	answer, err := hedge(ctx, &c.budget, func(ctx context.Context) (*etcdserverpb.AuthenticateResponse, error) {
		return etcdserverpb.NewAuthClient(c.conn).Authenticate(ctx,
			&etcdserverpb.AuthenticateRequest{Name: c.username, Password: c.password}, grpc.WaitForReady(true))
	})
	switch {
	case err != nil && isError(err, rpctypes.ErrAuthNotEnabled):
		answer = &etcdserverpb.AuthenticateResponse{} // until a call is refused
	case err != nil && isError(err, rpctypes.ErrAuthFailed):
		err = &storeaccess.Error{
			Err: fmt.Errorf("%w: wrong user name or password for %q in etcd.username and etcd.password_file: %s",
				inventory.ErrRejected, c.username, rpctypes.ErrorDesc(err)),
			Fix: "set valid etcd credentials in etcd.username and etcd.password_file in doproxy.yml, and restart the agent",
		}
		c.refused.Store(&refusal{err, time.Now()})
		return nil, err
	case err != nil:
		return nil, err
	}
	token := answer.GetToken()
	c.token.Store(&token)
	return &token, nil
}

// isRejected says that etcd answered, and will refuse the call until somebody changes
// something at etcd.
func isRejected(err error) bool {
	if errors.Is(err, inventory.ErrRejected) {
		return true
	}
	for _, refusal := range []error{
		rpctypes.ErrNoSpace, rpctypes.ErrCorrupt, rpctypes.ErrPermissionDenied, rpctypes.ErrUserEmpty, rpctypes.ErrAuthFailed,
	} {
		if isError(err, refusal) {
			return true
		}
	}
	return false
}
