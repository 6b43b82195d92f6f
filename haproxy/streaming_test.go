package haproxy_test

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

const (
	// corkTime is how long Linux holds data when a program says that more follows.
	corkTime = 200 * time.Millisecond
	// largeBody is more than the buffers between an application and its client hold.
	largeBody = 40 << 20
)

// streamer is an application with long and slow responses.
type streamer struct {
	// streams has a channel for each request to /events, which makes it send one. An earlier stream may not have ended yet.
	streams        chan chan struct{}
	arrived, ended chan struct{} // of requests to /idle and /silent
}

func newStreamer() *streamer {
	return &streamer{streams: make(chan chan struct{}, 16), arrived: make(chan struct{}, 16), ended: make(chan struct{}, 16)}
}

func (a *streamer) serve(w http.ResponseWriter, req *http.Request) {
	flush := http.NewResponseController(w).Flush
	switch req.URL.Path {
	case "/events":
		w.Header().Set("Content-Type", "text/event-stream")
		next := make(chan struct{})
		a.streams <- next
		for _ = flush(); receives(next, req.Context().Done()); _ = flush() {
			fmt.Fprint(w, "data: x\n")
		}
	case "/idle", "/silent":
		if req.URL.Path == "/idle" {
			_ = flush()
		}
		a.arrived <- struct{}{}
		<-req.Context().Done()
		a.ended <- struct{}{}
	case "/poll":
		time.Sleep(time.Second)
		fmt.Fprint(w, "news")
	case "/download":
		chunk := make([]byte, 64<<10) // allocating the whole body could take a part of the client's pause
		for range largeBody / len(chunk) {
			_, _ = w.Write(chunk)
		}
	case "/upload":
		n, _ := io.Copy(io.Discard, req.Body)
		fmt.Fprint(w, n)
	case "/cookies":
		for i := range 100 {
			w.Header().Add("Set-Cookie", fmt.Sprintf("cookie%d=value", i))
		}
	case "/echo":
		echo(w)
	default:
		req.Header.Set("Host", req.Host)
		mirrorRequest(w, req)
	}
}

// receives reports whether a value arrives before the end.
func receives[T any](values <-chan struct{}, end <-chan T) bool {
	select {
	case <-values:
		return true
	case <-end:
		return false
	}
}

// rawClient has one HTTP/1.1 connection.
type rawClient struct {
	net.Conn
	in *bufio.Reader
}

func dialRaw(t testing.TB, address, from string) *rawClient {
	conn := must((&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}).DialContext(t.Context(), "tcp", address))
	t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	return &rawClient{conn, bufio.NewReader(conn)}
}

func (c *rawClient) withTLS() *rawClient {
	conn := tls.Client(c.Conn, &tls.Config{InsecureSkipVerify: true})
	return &rawClient{conn, bufio.NewReader(conn)}
}

// ask sends the head of a request. Each of the lines has its end.
func (c *rawClient) ask(request, lines string) *rawClient {
	fmt.Fprintf(c, "%s HTTP/1.1\r\nHost: %s\r\n%s\r\n", request, pairHost, lines)
	return c
}

// result returns the status and the body of the response, or only the length of a long body.
func (c *rawClient) result() string {
	res, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return "closed"
	}
	defer res.Body.Close()
	switch body, err := io.ReadAll(res.Body); {
	case err != nil:
		return "cut"
	case res.StatusCode != http.StatusOK:
		return fmt.Sprint(res.StatusCode)
	case len(body) > 100:
		return fmt.Sprint("200, ", len(body), " bytes")
	default:
		return "200 " + string(body)
	}
}

// eventDelays returns how long each of some events took to arrive, in ascending order. Each is sent after the previous one has arrived.
func (a *streamer) eventDelays(c *rawClient, count int) (delays []time.Duration) {
	defer c.Close()
	res := must(http.ReadResponse(c.ask("GET /events", "").in, nil)) //nolint:bodyclose // the stream has no end
	events := bufio.NewReader(res.Body)
	next := <-a.streams
	for range count {
		sent := time.Now()
		next <- struct{}{}
		must(events.ReadString('\n'))
		delays = append(delays, time.Since(sent))
	}
	slices.Sort(delays)
	return delays
}

// eventFlow says whether events wait for the kernel's timer. A busy machine may delay some, but the timer delays all.
func (a *streamer) eventFlow(c *rawClient) string {
	if a.eventDelays(c, 10)[0] >= corkTime*3/4 {
		return "held"
	}
	return "forwarded"
}

// leave closes a connection during a request, and says whether the application notices.
func (a *streamer) leave(c *rawClient, path string) string {
	c.ask("GET "+path, "")
	<-a.arrived
	if path == "/idle" {
		must(http.ReadResponse(c.in, nil)) //nolint:bodyclose // the stream has no end
	}
	c.Close()
	if !receives(a.ended, time.After(20*time.Second)) {
		return "still open"
	}
	return "ended"
}

func (c *rawClient) halfClose() string {
	c.ask("GET /poll", "")
	_ = c.Conn.(*net.TCPConn).CloseWrite()
	if result := c.result(); result == "200 news" {
		return result
	}
	return "aborted"
}

func (c *rawClient) pauseDownload(pause time.Duration) string {
	c.ask("GET /download", "")
	time.Sleep(pause)
	return c.result()
}

func (c *rawClient) pauseUpload(pause time.Duration) string {
	fmt.Fprint(c.ask("POST /upload", "Content-Length: 2\r\n"), "a")
	time.Sleep(pause)
	fmt.Fprint(c, "b")
	return c.result()
}

// upgrade returns the status, and the echo of a line that is sent after a pause.
func (c *rawClient) upgrade(pause time.Duration) string {
	res, err := http.ReadResponse(c.ask("GET /echo", "Connection: Upgrade\r\nUpgrade: echo\r\n").in, nil) //nolint:bodyclose // it has none
	if err != nil {
		return "closed"
	}
	time.Sleep(pause)
	fmt.Fprint(c, "ping\n")
	line, _ := c.in.ReadString('\n')
	return strings.TrimSpace(fmt.Sprint(res.StatusCode, " ", line))
}

// newStreamingPool returns a pool of a new cluster that is not running yet.
func newStreamingPool(t *testing.T) (*scenePool, *streamer) {
	p, app := newScene(t, "site").pools[0], newStreamer()
	p.handler, p.cfg.AbortsOnClose = app.serve, true
	return p, app
}

func (s *scene) dial() *rawClient { return dialRaw(s.t, s.front, pairFriend) }

func (r *rig) hasClientTimeouts() bool {
	return !strings.Contains(string(must(exec.CommandContext(r.t.Context(), r.binary, "-v").Output())), "version 2.")
}

func TestEventsAreNotHeld(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"", inventory.HTTP2} {
		p, app := newStreamingPool(t)
		p.Protocol = protocol
		p.run()
		p.equal("an event over TLS", app.eventFlow(dialRaw(t, p.secure, "").withTLS()), "forwarded")
	}
}

// TestClientLeaves: its request ends and frees its slot, over both versions of HTTP. Without that, clients may half-close.
func TestClientLeaves(t *testing.T) {
	t.Parallel()
	p, app := newStreamingPool(t)
	p.MaxConn = 1
	p.run()
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: true}
	defer transport.CloseIdleConnections()
	for range 2 { // more streams than the pool has slots
		p.equal("an idle stream", app.leave(p.dial(), "/idle"), "ended")

		req := must(http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+p.secure+"/idle", nil))
		req.Host = pairHost
		res := must(transport.RoundTrip(req)) //nolint:bodyclose // closing it is how the client leaves
		<-app.arrived
		res.Body.Close()
		p.equal("the end of an idle stream over "+res.Proto, receives(app.ended, time.After(20*time.Second)), true)
	}

	for name, keepHalfClose := range map[string]func(*scenePool){
		"the default off":       func(p *scenePool) { p.cfg.AbortsOnClose = false },
		"abort_on_close: false": func(p *scenePool) { p.AbortOnClose = new(false) },
	} {
		p, _ := newStreamingPool(t)
		keepHalfClose(p)
		p.run()
		p.equal("a half-close with "+name, p.dial().halfClose(), "200 news")
	}
}

// TestTimeoutsOfRules: each timeout applies to its path alone. HAProxy 2.6 ignores that for clients, of which apply warns.
//
//test:tier full (slow)
func TestTimeoutsOfRules(t *testing.T) {
	t.Parallel()
	const short, pause, long = 700 * time.Millisecond, 2500 * time.Millisecond, inventory.Duration(time.Minute)
	start := func(rules ...inventory.Rule) *scenePool {
		p, _ := newStreamingPool(t)
		p.Rules, p.cfg.Timeouts.Client, p.cfg.Timeouts.Tunnel = rules, short, short
		p.run()
		return p
	}
	p := start(
		inventory.Rule{Path: "/poll", Timeout: inventory.Duration(short / 2)},
		inventory.Rule{Path: "/elsewhere", ClientTimeout: long, WebSocketTimeout: long},
		inventory.Rule{Path: "/poll", Match: &inventory.RequestMatch{Query: map[string]string{"long": ""}}, Timeout: long},
	)
	p.equal("a long poll", p.dial().ask("GET /poll", "").result(), "504")
	p.equal("a long poll with its own timeout", p.dial().ask("GET /poll?long", "").result(), "200 news")
	p.equal("an idle WebSocket", p.dial().upgrade(pause), "101")
	p.equal("a paused download", p.dial().pauseDownload(pause), "cut")

	p = start(inventory.Rule{ClientTimeout: long, WebSocketTimeout: long})
	p.equal("an idle WebSocket with its own timeout", p.dial().upgrade(pause), "101 ping")
	p.equal("the completion of a paused download", p.dial().pauseDownload(pause) != "cut", p.hasClientTimeouts())
	if p.hasClientTimeouts() {
		p.equal("a paused upload", p.dial().pauseUpload(pause), "200 2")
	}
}

// TestUpgradesOfHTTP2Pool: an offer of cleartext HTTP/2 is ignored.
func TestUpgradesOfHTTP2Pool(t *testing.T) {
	t.Parallel()
	for _, secure := range []*inventory.BackendTLS{nil, {AcceptAny: true}} {
		p := newScene(t, "site").pools[0]
		p.Protocol, p.TLS = inventory.HTTP2, secure
		p.run()
		res := p.dial().ask("GET /x", h2cOffer).result()
		p.equal("the response to the offer, "+res+",", strings.HasPrefix(res, "200"), true)
	}
}

const h2cOffer = "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABkAAQCAAAAAAIAAAAA\r\n"
