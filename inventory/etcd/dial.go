package etcd

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

// Config says how to reach etcd.
type Config struct {
	Endpoints []string    // URLs of the members' client ports
	TLS       *tls.Config // nil for http endpoints
	TLSFiles  TLSFiles    // take precedence over the CAs and certificates in TLS
	Username  string      // empty without etcd's own authentication
	Password  string
	Timeout   time.Duration // of one call; default DefaultTimeout
	// Dial connects to a member's host and port, if that takes a tunnel.
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

// Dial returns a Store on the cluster at these endpoints. It does not wait for etcd: calls
// fail with inventory.ErrUnavailable until one endpoint answers. The caller closes the
// Store.
func Dial(cfg Config) (*Store, error) {
	if len(cfg.Endpoints) == 0 {
		return nil, errors.New("etcd: no endpoints")
	}
	cfg.Timeout = cmp.Or(cfg.Timeout, DefaultTimeout)
	connections, err := newConnections(cfg)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithCancel(context.Background())
	client, err := newClient(ctx, cfg, connections) // sends nothing yet
	if err != nil {
		cancel()
		return nil, err
	}
	s := New(client, cfg.Timeout)
	s.connections = connections
	s.close = func() error {
		cancel()
		closeEndpoints(s.currentEndpoints(), nil)
		return client.Close()
	}
	if err := s.setEndpoints(cfg.Endpoints); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// window is how many bytes etcd may send ahead. To find a size by itself, gRPC would follow each message with a ping.
const window = 4 << 20

// newClient connects in the background.
func newClient(ctx context.Context, cfg Config, connections *connections) (*clientv3.Client, error) {
	options := []grpc.DialOption{grpc.WithConnectParams(grpc.ConnectParams{
		// gRPC's own backoff grows to two minutes: a cluster that works again would
		// not be used for as long.
		Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
		MinConnectTimeout: cfg.Timeout,
	}), grpc.WithStaticStreamWindowSize(window), grpc.WithStaticConnWindowSize(window),
		grpc.WithTransportCredentials(connections), // replaces the client's own, which come earlier (clientv3, dial)
		grpc.WithDisableServiceConfig(),            // that of the client's resolver, which names round robin
		grpc.WithDefaultServiceConfig(`{"loadBalancingPolicy": "` + balancerName + `"}`)}
	if cfg.Dial != nil {
		options = append(options, grpc.WithContextDialer(cfg.Dial))
	}
	c := newCredentials(cfg.Username, cfg.Password)
	if cfg.Username != "" {
		options = append(options, grpc.WithChainUnaryInterceptor(c.interceptUnary), grpc.WithChainStreamInterceptor(c.interceptStream))
	}
	client, err := clientv3.New(clientv3.Config{
		Context:     ctx,
		Endpoints:   cfg.Endpoints,
		DialTimeout: cfg.Timeout,
		// gRPC raises the interval to its minimum of 10 s. The timeout is also the
		// socket's TCP_USER_TIMEOUT, which ends a half-open connection with data in
		// flight. Watch has a liveness check of its own.
		DialKeepAliveTime:    2 * time.Second,
		DialKeepAliveTimeout: time.Second,
		Logger:               zap.NewNop(), // errors are returned, and logged by the caller
		DialOptions:          options,
	})
	if err != nil {
		return nil, err
	}
	c.conn = client.ActiveConnection()
	return client, nil
}
