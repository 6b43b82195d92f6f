package agenttest

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"syscall"
	"time"

	"google.golang.org/grpc/test/bufconn"
)

// network is a network in memory: who listens on an address is reached by dialing it.
// A goroutine that waits for it lets simulated time pass, as one that waits for a
// socket does not.
type network struct {
	mu        sync.Mutex
	listeners map[string]*listener // by address:port
}

func newNetwork() *network { return &network{listeners: map[string]*listener{}} }

// bufferSize is that of a connection, in each direction.
const bufferSize = 16 << 10

// Listen opens an address that nobody listens on.
func (n *network) Listen(address string) (net.Listener, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.listeners[address] != nil {
		return nil, fmt.Errorf("listen on %s: %w", address, syscall.EADDRINUSE)
	}
	l := &listener{bufconn.Listen(bufferSize), n, address}
	n.listeners[address] = l
	return l, nil
}

// Dial connects to an address. It is refused at once if nobody listens there.
func (n *network) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	n.mu.Lock()
	l := n.listeners[address]
	n.mu.Unlock()
	if l == nil {
		return nil, fmt.Errorf("dial %s: %w", address, syscall.ECONNREFUSED)
	}
	return l.DialContext(ctx)
}

// listener is one address of a network.
type listener struct {
	*bufconn.Listener
	network *network
	address string
}

// Close frees the address. It may be called more than once.
func (l *listener) Close() error {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	if l.network.listeners[l.address] == l {
		delete(l.network.listeners, l.address)
		return l.Listener.Close()
	}
	return net.ErrClosed
}

// get returns the body of a good answer.
func get(ctx context.Context, client http.RoundTripper, url string) (string, error) {
	return getWithHost(ctx, client, url, "")
}

func getWithHost(ctx context.Context, client http.RoundTripper, url, host string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return "", err
	}
	request.Host = cmp.Or(host, request.Host)
	response, err := client.RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusBadRequest {
		err = &statusError{response.StatusCode, string(body)}
	}
	return string(body), err
}

// statusError is an answer with a status of 400 or above.
type statusError struct {
	code int
	body string
}

func (e *statusError) Error() string {
	return fmt.Sprintf("%d %s: %s", e.code, http.StatusText(e.code), e.body)
}

// Serve has a server of the operator's listen on an address, such as the receiver of a webhook, until the cluster ends.
func (c *Cluster) Serve(address string, handler http.Handler) {
	c.t.Helper()
	l, err := c.network.Listen(address)
	if err != nil {
		c.t.Fatal(err)
	}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(l) }()
	c.t.Cleanup(func() { _ = server.Close() })
}
