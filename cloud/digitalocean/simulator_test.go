package digitalocean

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/openapitest"
)

// simulator is a simulated DigitalOcean with its own calls.
type simulator struct {
	dosim.Admin
	t         *testing.T
	transport *http.Transport
}

// newSimulator starts a simulator that ends with the test. Every request is held against DigitalOcean's OpenAPI document.
func newSimulator(t *testing.T, o dosim.Options, options ...openapitest.Option) *simulator {
	t.Helper()
	return newSimulatorBehind(t, o, func(h http.Handler) http.Handler { return openapitest.Handler(t, h, options...) })
}

// newSimulatorBehind starts a simulator whose requests go through what wrap returns for its handler.
func newSimulatorBehind(t *testing.T, o dosim.Options, wrap func(http.Handler) http.Handler) *simulator {
	t.Helper()
	o.ConsistentIPs = true // the client passes on what the API shows; package ingress deals with its lag
	sim, err := dosim.New(o)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(wrap(sim.Handler()))
	transport := http.DefaultTransport.(*http.Transport).Clone()
	t.Cleanup(func() { sim.Close(); server.Close(); transport.CloseIdleConnections() })
	return &simulator{Admin: dosim.Admin{URL: server.URL, Client: &http.Client{Transport: transport}}, t: t, transport: transport}
}

// client returns a client of a cluster with a token.
func (s *simulator) client(cluster, token string) *Client {
	s.t.Helper()
	c, err := New(Options{Token: StaticToken(token), BaseURL: s.URL, Cluster: cluster, Transport: s.transport})
	if err != nil {
		s.t.Fatal(err)
	}
	return c
}
