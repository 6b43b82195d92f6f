package client

import (
	"context"
	"net"
	"os"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Options say which cluster is called, and as whom. What is left out comes from the environment and from the context in use, as on the
// command line (docs/cli.md). Errors name an option by its flag there, such as --ca-file.
type Options struct {
	// Context is the name of a context, or Local for this machine's own agent.
	Context string
	// Servers are the addresses of nodes: host:port, or unix:///path.
	Servers []string
	// Token says who calls. TokenFile is a file that has one.
	Token, TokenFile string
	// TLS has servers on the network spoken to over TLS. Each of the files implies it.
	TLS bool
	// CAFile has the authorities to trust instead of the system's. CertFile and KeyFile are the caller's certificate.
	CAFile, CertFile, KeyFile string

	// Getenv is os.Getenv by default.
	Getenv func(string) string
	// Dial connects to a node, by default over this machine's network.
	Dial Dialer
	// Now is the clock, time.Now by default.
	Now func() time.Time
	// GRPC are further options of the connections, such as interceptors.
	GRPC []grpc.DialOption
}

// Dialer opens a connection, as (*net.Dialer).DialContext does.
type Dialer func(ctx context.Context, network, address string) (net.Conn, error)

func (o Options) getenv(name string) string {
	if o.Getenv == nil {
		return os.Getenv(name)
	}
	return o.Getenv(name)
}

func (o *Options) setDefaults() {
	if o.Dial == nil {
		o.Dial = (&net.Dialer{Timeout: 5 * time.Second}).DialContext
	}
	if o.Now == nil {
		o.Now = time.Now
	}
}

// Client calls a cluster. It has every method of the API, and other generated clients work on it, too. Its errors are of the type
// *Error. It may be used by several goroutines at once.
type Client struct {
	doproxyv1.AccessServiceClient
	doproxyv1.CloudTokenServiceClient
	doproxyv1.AppLogServiceClient
	doproxyv1.ClusterServiceClient
	doproxyv1.CustomCertificateServiceClient
	doproxyv1.DropletServiceClient
	doproxyv1.JobServiceClient
	doproxyv1.NodeServiceClient
	doproxyv1.OperationServiceClient
	doproxyv1.PoolServiceClient
	doproxyv1.RolloutServiceClient
	doproxyv1.RouteServiceClient
	doproxyv1.MemberServiceClient
	doproxyv1.StatisticsServiceClient
	doproxyv1.StoreServiceClient

	// Via is which servers are asked, and as whom.
	Via *Connection

	options Options
	servers []*server
	turn    atomic.Int64 // the server that is asked first
	met     atomic.Bool  // some server has answered
}

// Open returns a client, which connects when it is first used. Close it.
func Open(options Options) (*Client, error) {
	options.setDefaults()
	via, err := options.Connection()
	if err != nil {
		return nil, err
	}
	token, secure, err := via.credentials()
	if err != nil {
		return nil, err
	}
	c := &Client{Via: via, options: options}
	for _, t := range via.targets {
		srv, err := newServer(t, secure, token, options)
		if err != nil {
			c.Close()
			return nil, err
		}
		c.servers = append(c.servers, srv)
	}
	c.AccessServiceClient, c.ClusterServiceClient = doproxyv1.NewAccessServiceClient(c), doproxyv1.NewClusterServiceClient(c)
	c.DropletServiceClient, c.NodeServiceClient = doproxyv1.NewDropletServiceClient(c), doproxyv1.NewNodeServiceClient(c)
	c.AppLogServiceClient = doproxyv1.NewAppLogServiceClient(c)
	c.CloudTokenServiceClient = doproxyv1.NewCloudTokenServiceClient(c)
	c.OperationServiceClient, c.PoolServiceClient = doproxyv1.NewOperationServiceClient(c), doproxyv1.NewPoolServiceClient(c)
	c.CustomCertificateServiceClient = doproxyv1.NewCustomCertificateServiceClient(c)
	c.JobServiceClient = doproxyv1.NewJobServiceClient(c)
	c.MemberServiceClient = doproxyv1.NewMemberServiceClient(c)
	c.RouteServiceClient = doproxyv1.NewRouteServiceClient(c)
	c.RolloutServiceClient, c.StoreServiceClient = doproxyv1.NewRolloutServiceClient(c), doproxyv1.NewStoreServiceClient(c)
	c.StatisticsServiceClient = doproxyv1.NewStatisticsServiceClient(c)
	return c, nil
}

// Close ends the connections.
func (c *Client) Close() {
	for _, srv := range c.servers {
		_ = srv.conn.Close()
	}
}

// serverKey is the key of the server that an attempt of a client is made at.
type serverKey struct{ of *Client }

// Invoke implements grpc.ClientConnInterface: it asks one server after the other, as Try does.
func (c *Client) Invoke(ctx context.Context, method string, request, answer any, options ...grpc.CallOption) error {
	if srv, isChosen := ctx.Value(serverKey{c}).(*server); isChosen {
		return srv.conn.Invoke(ctx, method, request, answer, options...)
	}
	return c.Try(ctx, retryFor(method, request, options), func(ctx context.Context, _ func()) error {
		return c.Invoke(ctx, method, request, answer, options...)
	})
}

// NewStream implements grpc.ClientConnInterface. A stream is opened at one server: Follow and Try open it again when it is lost.
func (c *Client) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, options ...grpc.CallOption) (
	grpc.ClientStream, error) {
	srv, isChosen := ctx.Value(serverKey{c}).(*server)
	if !isChosen {
		srv = c.servers[c.turn.Load()]
	}
	return srv.conn.NewStream(ctx, desc, method, options...)
}
