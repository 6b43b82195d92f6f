package dosim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// maxSlow bounds what a client can ask of /slow.
const maxSlow = 30 * time.Second

// app is a droplet's application: an HTTP server on the droplet's private and
// public address. Its behaviour may be changed while it serves.
type app struct {
	name      atomic.Pointer[string]
	id        int
	version   string       // the tag of its container image, if it has one
	addresses []netip.Addr // the private one is the first
	private   link
	public    link
	latency   atomic.Int64 // in nanoseconds, added to each answer
	requests  atomic.Int64
	responses atomic.Pointer[responses]
	places    atomic.Pointer[places]
	handler   atomic.Pointer[http.Handler] // see Options.Application

	port      int // where server listens without TLS
	server    *http.Server
	listeners []*linkListener
	serving   sync.WaitGroup
	opened    context.Context    // ends when the server closes
	cut       context.CancelFunc // ends opened
}

// open starts to serve HTTP on a port, and HTTPS if there is an authority. A closed app can be opened again.
func (a *app) open(o *Options, port int, authority *authority) error {
	a.port = port
	ports := []int{port}
	if authority != nil {
		ports = append(ports, o.DropletTLSPort)
	}
	for _, port := range ports {
		for _, address := range a.addresses {
			l, err := o.Listen(net.JoinHostPort(address.String(), strconv.Itoa(port)))
			if err != nil {
				a.closeListeners()
				return fmt.Errorf("open the application of droplet %d: %w", a.id, err)
			}
			a.listeners = append(a.listeners, &linkListener{Listener: l, link: a.linkTo(address)})
		}
	}
	a.opened, a.cut = context.WithCancel(context.Background())
	a.server = &http.Server{
		Handler:           http.HandlerFunc(a.serve),
		ConnContext:       withConn,
		ReadHeaderTimeout: time.Minute,
		ErrorLog:          log.New(io.Discard, "", 0),
	}
	if authority != nil {
		a.server.TLSConfig = a.tlsConfig(authority)
	}
	for i, l := range a.listeners {
		a.serving.Go(func() {
			// Both always end with ErrServerClosed, by close.
			if i < len(a.addresses) {
				_ = a.server.Serve(l)
			} else {
				_ = a.server.ServeTLS(l, "", "")
			}
		})
	}
	return nil
}

func (a *app) closeListeners() {
	for _, l := range a.listeners {
		_ = l.Close()
	}
	a.listeners = nil
}

// linkTo returns the link of one of the droplet's addresses.
func (a *app) linkTo(address netip.Addr) *link {
	if address == a.addresses[0] {
		return &a.private
	}
	return &a.public
}

// setNetwork sets how the network to the droplet behaves. An isolated droplet is reachable only at its public address.
func (a *app) setNetwork(n Network, isIsolated bool) error {
	a.latency.Store(int64(n.Latency))
	private := n
	if isIsolated {
		private = Network{Unreachable: true}
	}
	return errors.Join(a.private.setOutage(private.outage(), a.listeners), a.public.setOutage(n.outage(), a.listeners))
}

// isOpen reports whether the app serves.
func (a *app) isOpen() bool { return a.server != nil }

// close stops to listen and cuts all connections.
func (a *app) close() {
	if a.server == nil {
		return
	}
	a.cut()
	_ = a.server.Close()
	a.closeListeners() // also one that the server does not know yet
	a.serving.Wait()
	a.server = nil
}

// setBehaviour sets how requests are answered. The same behaviour again changes nothing.
func (a *app) setBehaviour(b Behaviour) {
	if now := a.responses.Load(); now == nil || now.behaviour != b {
		a.responses.Store(newResponses(b, a.id))
	}
	a.setConcurrency(b.Concurrency)
}

// setHandler replaces the built-in responses, or restores them if h is nil.
func (a *app) setHandler(h http.Handler) {
	if h == nil {
		a.handler.Store(nil)
		return
	}
	a.handler.Store(&h)
}

// places has an element for each request that is worked on, and room for as many as may be at once.
type places chan struct{}

// setConcurrency sets how many requests are worked on at once; 0 is no limit. Those that
// are there when it changes do not count.
func (a *app) setConcurrency(n int) {
	now := a.places.Load()
	switch {
	case n == 0:
		a.places.Store(nil)
	case now == nil || cap(*now) != n:
		next := make(places, n)
		a.places.Store(&next)
	}
}

// acquire waits for the request's turn and returns what ends its work, or false when the
// client leaves first.
func (a *app) acquire(r *http.Request) (release func(), ok bool) {
	p := a.places.Load()
	if p == nil {
		return func() {}, true
	}
	select {
	case *p <- struct{}{}:
		return func() { <-*p }, true
	case <-r.Context().Done():
		return nil, false
	}
}

func (a *app) serve(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/echo" || r.URL.Path == "/slow" {
		defer markLongLived(r)()
	}
	a.requests.Add(1)
	if !pause(r, time.Duration(a.latency.Load())) {
		return
	}
	if h := a.handler.Load(); h != nil {
		(*h).ServeHTTP(w, r)
		return
	}
	release, ok := a.acquire(r)
	if !ok {
		return
	}
	defer release()
	if path := a.responses.Load().behaviour.HangsAt; path != "" && r.URL.Path == path {
		defer markLongLived(r)()
		<-r.Context().Done()
		return
	}
	delay, status := a.responses.Load().next(r.URL.Path)
	if allowed := a.responses.Load().behaviour.AllowedHosts; allowed != "" && !slices.Contains(strings.Split(allowed, ","), r.Host) {
		http.Error(w, "invalid host", http.StatusBadRequest)
		return
	}
	if a.responses.Load().behaviour.ForceSSL && r.Header.Get("X-Forwarded-Proto") != "https" {
		w.Header().Set("Location", "https://"+r.Host+r.URL.RequestURI())
		status = http.StatusMovedPermanently
	}
	if !pause(r, delay) {
		return
	}
	name := *a.name.Load()
	h := w.Header()
	h.Set("X-Droplet-Name", name)
	h.Set("X-Droplet-Id", strconv.Itoa(a.id))
	h.Set("Content-Type", "text/plain; charset=utf-8")
	if status != 0 {
		w.WriteHeader(status)
		fmt.Fprintf(w, "%s answers %d as configured\n", name, status)
		return
	}
	switch {
	case r.URL.Path == "/echo" && r.Header.Get("Upgrade") != "":
		echo(w)
	case r.Method == http.MethodPost || r.Method == http.MethodPut:
		n, err := io.Copy(io.Discard, r.Body)
		if err != nil {
			return
		}
		fmt.Fprintf(w, "%d\n", n)
	case r.URL.Path == healthPath:
		io.WriteString(w, "ok\n")
	case r.URL.Path == "/slow":
		ms, err := strconv.Atoi(r.URL.Query().Get("ms"))
		if err != nil || ms < 0 || time.Duration(ms)*time.Millisecond > maxSlow {
			http.Error(w, "ms: give milliseconds, 0 to 30000", http.StatusBadRequest)
			return
		}
		if !pause(r, time.Duration(ms)*time.Millisecond) {
			return
		}
		fmt.Fprintf(w, "Droplet: %s, slept %d ms\n", name, ms)
	default:
		fmt.Fprintf(w, "Droplet: %s\nID: %d\nIP Address: %s\n", name, a.id, a.addresses[0])
		if a.version != "" {
			fmt.Fprintf(w, "Version: %s\n", a.version)
		}
	}
}

// echo switches the connection over and sends back each line that comes, until the
// client ends it: what a WebSocket is to a load balancer.
func echo(w http.ResponseWriter) {
	conn, rw, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Time{})
	fmt.Fprint(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
	for {
		line, err := rw.ReadString('\n')
		if err != nil {
			return
		}
		if _, err := fmt.Fprint(conn, line); err != nil {
			return
		}
	}
}

// pause waits, and returns false when the client leaves first.
func pause(r *http.Request, d time.Duration) bool {
	if d <= 0 {
		return true
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-r.Context().Done():
		return false
	}
}
