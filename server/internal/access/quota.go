package access

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/quota"
)

// withinQuota runs a call unless it exceeds the caller's quota. Unauthenticated calls are already denied, and authenticate limits
// them.
func (g *Guard) withinQuota(ctx context.Context, method string, call func() error) error {
	identity := auth.FromContext(ctx)
	if identity.Name == "" {
		return call()
	}
	end, err := g.Quotas.Begin(identity.Name, isWatch(method), time.Now())
	if err != nil {
		return quotaExceeded(identity.Name, err)
	}
	defer end()
	return call()
}

// isWatch reports whether a method streams until the caller cancels it.
func isWatch(method string) bool {
	return strings.HasPrefix(method[strings.LastIndexByte(method, '/')+1:], "Watch")
}

// quotaExceeded converts a quota error to an API error.
func quotaExceeded(identity string, err error) error {
	exceeded, ok := errors.AsType[*quota.ExceededError](err)
	if !ok {
		return err
	}
	fix := "close some first"
	if exceeded.Retry > 0 {
		fix = "reduce the request rate"
	}
	return &api.Error{Code: codes.ResourceExhausted, Reason: api.ReasonQuotaExceeded, Retry: exceeded.Retry,
		Message: fmt.Sprintf("%s exceeded its quota on this node: %s", identity, exceeded), Claim: api.NothingChanged,
		Advice:   fix + ", or spread requests over more nodes or tokens",
		Metadata: map[string]string{"identity": identity, "limit": string(exceeded.Kind)}}
}

// authenticate identifies the peer of a connection. Repeated failures from one address get a rate limit error, but valid credentials
// are always accepted.
func (g *Guard) authenticate(connection auth.Connection, authorization string) (auth.Identity, error) {
	identity, err := g.Authenticator.Identify(connection, authorization)
	if status.Code(err) != codes.Unauthenticated {
		return identity, err
	}
	address, _ := netip.ParseAddrPort(connection.Address) // none on a Unix socket
	if retry := g.failures.Add(address.Addr(), time.Now()); retry > 0 {
		return identity, &api.Error{Code: codes.Unauthenticated, Reason: api.ReasonTooManyFailures, Retry: retry, Cause: err,
			Message: "too many failed authentication attempts from this address; last error: " + err.Error()}
	}
	return identity, err
}
