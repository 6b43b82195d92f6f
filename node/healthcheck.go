package node

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/grpchealth"
	"github.com/doproxy/doproxy/inventory"
)

// checkTimeout bounds the answer of a droplet.
const checkTimeout = 2 * time.Second

// checkResult is what came of one health check.
type checkResult struct {
	url       string // without the scheme
	connected bool
	err       error
}

// failingChecks says why HAProxy would find too few of the former droplets healthy under
// doproxy's configuration, which may ask for another port or path than the former one;
// empty if it would not. A droplet that takes no connection is down in either.
func (f *Former) failingChecks(ctx context.Context, state *inventory.State) string {
	connected, healthy, example := 0, 0, checkResult{}
	results := f.checkDroplets(ctx, state)
	for _, r := range results {
		if r.connected {
			connected++
		}
		if r.err == nil {
			healthy++
		} else if example.err == nil || r.connected {
			example = r
		}
	}
	if len(results) == 0 || healthy > 0 && 2*healthy > connected {
		return ""
	}
	return fmt.Sprintf("only %d of its %d droplets pass the health check of their pool (%s: %s)",
		healthy, len(results), example.url, example.err)
}

// checkDroplets checks the former droplets as HAProxy would, all at once.
func (f *Former) checkDroplets(ctx context.Context, state *inventory.State) []checkResult {
	var mu sync.Mutex
	var results []checkResult
	var checks sync.WaitGroup
	base := f.o.Base
	base.Region = regionOf(base, state, f.o.Node)
	for _, b := range haproxy.Wanted(base, state.Pools, f.withServing(state).Droplets).Backends {
		for _, s := range b.Servers {
			if _, former := slices.BinarySearch(f.droplets, s.ID); !former {
				continue
			}
			checks.Go(func() {
				b := b.For(&s)
				address := netip.AddrPortFrom(s.Address, cmp.Or(b.HealthCheckPort, s.Port))
				connected, err := checkHealth(ctx, address, &b)
				mu.Lock()
				defer mu.Unlock()
				results = append(results, checkResult{address.String() + b.HealthCheckPath, connected, err})
			})
		}
	}
	checks.Wait()
	return results
}

// checkHealth asks a droplet as HAProxy's health check does. connected says that it took
// the connection.
func checkHealth(ctx context.Context, address netip.AddrPort, backend *haproxy.Backend) (connected bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address.String())
	if err != nil {
		return false, err
	}
	defer conn.Close()
	secure := backend.TLS
	if backend.Options.HealthPlaintext {
		secure = nil
	}
	transport, err := transportOver(ctx, conn, secure, backend.ChecksHTTP2())
	if err != nil {
		return true, err
	}
	url := "http://" + cmp.Or(backend.HealthCheckHost, "localhost")
	if backend.Options.HealthProtocol == inventory.HealthGRPC {
		return true, checkGRPCHealth(ctx, transport, url, backend.HealthCheckPath)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url+backend.HealthCheckPath, nil)
	if err != nil {
		return true, err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return true, err
	}
	response.Body.Close()
	if !backend.IsHealthy(response.StatusCode) {
		return true, errors.New(response.Status)
	}
	return true, nil
}

// checkGRPCHealth returns an error unless grpc.health.v1 reports SERVING.
func checkGRPCHealth(ctx context.Context, transport http.RoundTripper, url, healthPath string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url+grpchealth.Method, bytes.NewReader(grpchealth.Request(healthPath)))
	if err != nil {
		return err
	}
	request.Header = http.Header{"Content-Type": {"application/grpc"}, "Te": {"trailers"}}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, int64(len(grpchealth.Serving))))
	if err == nil && string(body) != grpchealth.Serving {
		return errors.New("grpc.health.v1 does not report SERVING")
	}
	return err
}

// transportOver returns a transport for one request over a connection to a droplet. secure is nil for plain text.
func transportOver(ctx context.Context, conn net.Conn, secure *haproxy.TLS, speaksHTTP2 bool) (*http.Transport, error) {
	if secure != nil {
		secured := tls.Client(conn, clientConfig(secure, speaksHTTP2))
		if err := secured.HandshakeContext(ctx); err != nil {
			return nil, err
		}
		conn, speaksHTTP2 = secured, secured.ConnectionState().NegotiatedProtocol == "h2"
	}
	var protocols http.Protocols
	protocols.SetHTTP1(!speaksHTTP2)
	protocols.SetUnencryptedHTTP2(speaksHTTP2)
	return &http.Transport{
		DisableKeepAlives: true, Protocols: &protocols,
		DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil },
	}, nil
}

// clientConfig is for TLS with a droplet.
func clientConfig(secure *haproxy.TLS, offersHTTP2 bool) *tls.Config {
	c := &tls.Config{ServerName: secure.ServerName, MinVersion: tls.VersionTLS12}
	if secure.CA == "" {
		c.InsecureSkipVerify = secure.CAFile == "" //nolint:gosec // As in HAProxy's check. A CAFile here names the system's CAs.
	} else {
		c.RootCAs = x509.NewCertPool()
		c.RootCAs.AppendCertsFromPEM([]byte(secure.CA))
	}
	if offersHTTP2 {
		c.NextProtos = []string{"h2", "http/1.1"}
	}
	return c
}
