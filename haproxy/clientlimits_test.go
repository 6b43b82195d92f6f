package haproxy_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// admits waits until a request succeeds. HAProxy frees a client's slot shortly after the client has left.
func (s *scene) admits(v visit) {
	s.t.Helper()
	s.eventually("a free slot", func() error {
		if status, _, _, _ := v.send(s.front); status != http.StatusOK {
			return fmt.Errorf("got status %d, want 200", status)
		}
		return nil
	})
}

// TestRequestsPerClient: the cap follows a client through a trusted proxy, whose connections carry many clients.
func TestRequestsPerClient(t *testing.T) {
	t.Parallel()
	for _, rate := range []*inventory.RateLimit{nil, {Requests: 1000, Period: inventory.Duration(time.Hour)}} {
		p, app := newStreamingPool(t)
		p.MaxRequestsPerClient, p.RateLimit, p.ingress.TrustedProxies = 2, rate, onlyAddress(pairCDN)
		p.run()
		request := func(client, path string) *rawClient {
			return dialRaw(t, p.front, pairCDN).ask("GET "+path, "X-Forwarded-For: "+client+"\r\n")
		}
		kept := request("203.0.113.1", "/x")
		for range 3 { // an idle connection holds no slot
			p.equal("a request on a kept connection", kept.result()[:3], "200")
			kept.ask("GET /x", "X-Forwarded-For: 203.0.113.1\r\n")
		}
		kept.result()
		first := request("203.0.113.1", "/silent")
		<-app.arrived
		request("203.0.113.1", "/silent")
		<-app.arrived

		before := p.backendSessions()
		p.equal("a third request", request("203.0.113.1", "/x").result(), "429")
		p.equal("the backend's sessions after it", p.backendSessions(), before)
		p.equal("another client's request", request("203.0.113.2", "/x").result()[:3], "200")
		first.Close()
		p.admits(visit{from: pairCDN, lines: "X-Forwarded-For: 203.0.113.1\r\n"})
	}
}

func TestConnectionsPerClient(t *testing.T) {
	t.Parallel()
	p, _ := newStreamingPool(t)
	p.ingress.MaxConnectionsPerClient, p.ingress.TrustedProxies = 2, onlyAddress(pairCDN)
	p.run()
	request := func(from string) *rawClient { return dialRaw(t, p.front, from).ask("GET /x", "") }
	first := request(pairFriend)
	p.equal("the first connection", first.result()[:3], "200")
	p.equal("the second connection", request(pairFriend).result()[:3], "200")
	status, _, _, _ := visit{from: pairFriend}.send(p.front)
	p.equal("the status on a third connection", status, 0)
	p.equal("another client's connection", request(p.stranger()).result()[:3], "200")
	for range 3 {
		p.equal("a proxy's connection", request(pairCDN).result()[:3], "200")
	}
	first.Close()
	p.admits(visit{from: pairFriend})
}
