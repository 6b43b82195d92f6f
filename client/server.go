package client

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/internal/model/idn"
	"github.com/doproxy/doproxy/inventory"
)

// target is one address that --server names.
type target struct {
	network, address string
	// host is whom the certificate must name.
	host string
}

func (t target) String() string {
	if t.network == "unix" {
		return "unix://" + t.address
	}
	return t.address
}

// parseTargets reads --server: addresses with commas in between.
func parseTargets(list string) ([]target, error) {
	var targets []target
	for one := range strings.SplitSeq(list, ",") {
		t, err := parseTarget(strings.TrimSpace(one))
		if err != nil {
			return nil, err
		}
		targets = append(targets, t)
	}
	return targets, nil
}

func parseTarget(s string) (target, error) {
	if strings.HasPrefix(s, "/") {
		return target{"unix", s, "localhost"}, nil
	}
	if path, ok := strings.CutPrefix(s, "unix:"); ok {
		if strings.Trim(path, "/") == "" {
			return target{}, &inventory.ValueError{Value: s, Fix: "has no path: use unix:///path/to/socket"}
		}
		// unix:path is relative to the working directory, as in gRPC's names.
		path, err := filepath.Abs(path)
		if err != nil {
			return target{}, err
		}
		return target{"unix", path, "localhost"}, nil
	}
	s = idn.ToASCII(s)
	host, port, err := net.SplitHostPort(s)
	if err != nil || host == "" || port == "" || strings.Contains(host, "/") {
		return target{}, &inventory.ValueError{Value: s, Fix: "is neither host:port nor unix:///path"}
	}
	return target{"tcp", s, host}, nil
}

// server is one target and the connection to it.
type server struct {
	target
	conn *grpc.ClientConn
	// secure is with what it is spoken to over TLS; nil is without.
	secure  *tls.Config
	connect Dialer

	mu      sync.Mutex
	dialErr error // of the last attempt to connect
}

// newServer connects lazily. Each call carries the token, unless it is empty. Close
// its conn.
func newServer(t target, secure *tls.Config, token bearer, o Options) (*server, error) {
	s := &server{target: t, connect: o.Dial}
	creds := insecure.NewCredentials()
	if secure != nil && t.network == "tcp" {
		config := secure.Clone()
		config.ServerName = t.host
		s.secure = config
		creds = credentials.NewTLS(config)
	}
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(creds),
		grpc.WithAuthority(t.host),
		grpc.WithContextDialer(s.dial),
		// A node that hangs or is cut off is noticed while a call is open.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 15 * time.Second, Timeout: 10 * time.Second}),
		grpc.WithStatsHandler(traceHandler{}),
		grpc.WithDisableServiceConfig(),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(64 << 20)),
	}
	options = append(append(options, newWire().options()...), o.GRPC...)
	if token != "" {
		options = append(options, grpc.WithPerRPCCredentials(token))
	}
	conn, err := grpc.NewClient("passthrough:///"+t.address, options...)
	if err != nil {
		return nil, invalid("server %s: %w", t, err)
	}
	s.conn = conn
	return s, nil
}

// dial keeps the reason of a failure, in better words than the transport has.
func (s *server) dial(ctx context.Context, _ string) (net.Conn, error) {
	conn, err := s.connect(ctx, s.network, s.address)
	s.mu.Lock()
	s.dialErr = err
	s.mu.Unlock()
	return conn, err
}

// attempt makes an attempt, and tells how far its last call came. limit bounds it unless it is zero.
func (s *server) attempt(outer context.Context, limit time.Duration, call Attempt, contact func()) (sent, answered bool, err error) {
	trace := &callTrace{}
	ctx, cancel := context.WithValue(outer, traceKey{}, trace), context.CancelFunc(func() {})
	if limit > 0 {
		ctx, cancel = context.WithTimeout(ctx, limit)
	}
	defer cancel()
	err = call(ctx, contact)
	sent, answered = trace.state()
	switch {
	case err == nil:
	case ctx.Err() != nil && outer.Err() == nil:
		err = status.Errorf(codes.DeadlineExceeded, "no response from %s within %v", s, limit)
	default:
		err = s.explain(outer, err, sent)
	}
	return sent, answered, err
}

// explain turns an error of the transport into one that a user understands.
// Other errors come back as they are.
func (s *server) explain(ctx context.Context, err error, sent bool) error {
	if status.Code(err) != codes.Unavailable || sent {
		return err
	}
	s.mu.Lock()
	dialErr := s.dialErr
	s.mu.Unlock()
	why := strings.Trim(strings.TrimPrefix(status.Convert(err).Message(), "connection error: desc = "), `"`)
	why = strings.TrimPrefix(why, "transport: ")
	var op *net.OpError
	switch {
	case errors.As(dialErr, &op):
		why = op.Err.Error()
		if sys, ok := errors.AsType[*os.SyscallError](op.Err); ok {
			why = sys.Err.Error()
		}
	case dialErr != nil:
		why = dialErr.Error()
	}
	code, fix := codes.Unavailable, ""
	if errors.Is(dialErr, os.ErrPermission) {
		code = codes.PermissionDenied
	}
	if dialErr == nil && s.network == "tcp" {
		if cause, advice := s.diagnoseTLS(ctx); cause != "" {
			code, why, fix = codes.Unauthenticated, cause, advice
		}
	}
	return &unreachable{status.Newf(code, "cannot connect to %s: %s", s.target, why), s.target, dialErr, fix}
}

// unreachable says that no connection came to be.
type unreachable struct {
	status *status.Status
	target target
	cause  error
	fix    string // not empty: the node is there, and TLS does not come about
}

func (u *unreachable) Error() string              { return u.status.Message() }
func (u *unreachable) GRPCStatus() *status.Status { return u.status }

// IsAgentMissing reports whether a call failed because the socket of DefaultServer does not exist, as on a workstation.
func IsAgentMissing(err error) bool {
	u, ok := errors.AsType[*unreachable](err)
	return ok && "unix://"+u.target.address == DefaultServer && errors.Is(u.cause, os.ErrNotExist)
}

// advice is what to try when no node could be reached.
func (u *unreachable) advice() []string {
	if u.fix != "" {
		return []string{u.fix}
	}
	if u.target.network != "unix" && os.IsTimeout(u.cause) {
		return []string{
			"check that the node is up, and that its firewall admits this machine to " + u.target.address,
			"if this machine's public IP address has changed since the launch, run `doproxy launch --name CLUSTER --admin-from ADDRESS`",
		}
	}
	if u.target.network != "unix" {
		return []string{"check that the node is up and listening on " + u.target.address +
			", or try other nodes with --server HOST:PORT,HOST:PORT"}
	}
	if errors.Is(u.cause, os.ErrPermission) {
		return []string{"the socket requires root: use sudo, or connect to a node with --server HOST:PORT"}
	}
	return []string{"check that the agent is running (`systemctl status doproxy`), " +
		"or connect to another node with --server HOST:PORT or DOPROXY_SERVER"}
}

// callTrace tells how far one call came.
type callTrace struct {
	mu             sync.Mutex
	sent, answered bool
}

func (t *callTrace) state() (sent, answered bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.sent, t.answered
}

type traceKey struct{}

// traceHandler fills the callTrace that a call's context carries.
type traceHandler struct{}

func (traceHandler) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context { return ctx }
func (traceHandler) HandleRPC(ctx context.Context, s stats.RPCStats) {
	t, ok := ctx.Value(traceKey{}).(*callTrace)
	if !ok {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch s.(type) {
	case *stats.OutHeader:
		t.sent = true
	case *stats.InHeader, *stats.InTrailer:
		t.answered = true
	}
}
func (traceHandler) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (traceHandler) HandleConn(context.Context, stats.ConnStats)                       {}
