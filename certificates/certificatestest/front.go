package certificatestest

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
)

// front stands before pebble, and adds what Let's Encrypt does and pebble does not.
type front struct {
	pebble http.Handler

	mu         sync.Mutex
	lag        time.Duration
	firstRead  map[string]time.Time // by path
	isDown     bool
	rejectsCAA bool
}

// Paths of pebble's.
const (
	newAccountPath = "/sign-me-up"
	finalizePath   = "/finalize-order/"
)

// replicated are the paths of what Let's Encrypt reads from a replica of its database: orders, authorizations and certificates.
var replicated = []string{"/my-order/", "/authZ/", "/certZ/"}

// forbiddenContacts are the domains at which Let's Encrypt rejects an account's email address.
var forbiddenContacts = []string{"example.com", "example.net", "example.org"}

// serveFront serves at address what pebble serves at behind, until the test ends.
func (p *Pebble) serveFront(address, behind, certificate, key string) {
	p.t.Helper()
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: behind}) // it keeps Host, of which pebble makes its URLs
	quiet := log.New(&p.log, "", 0)
	proxy.Transport, proxy.ErrorLog = p.client().Transport, quiet
	p.front.pebble, p.front.firstRead = proxy, map[string]time.Time{}
	listener, err := new(net.ListenConfig).Listen(p.t.Context(), "tcp", address)
	if err != nil {
		p.t.Fatal(err)
	}
	server := &http.Server{Handler: &p.front, ErrorLog: quiet, ReadHeaderTimeout: time.Minute}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = server.ServeTLS(listener, certificate, key)
	}()
	p.t.Cleanup(func() {
		_ = server.Close()
		<-done
	})
}

// SetReplicaLag makes each order, authorization and certificate return 404 for a time after it is first read.
func (p *Pebble) SetReplicaLag(lag time.Duration) {
	p.front.mu.Lock()
	defer p.front.mu.Unlock()
	p.front.lag = lag
}

// SetDown makes every request return 503, as during maintenance.
func (p *Pebble) SetDown(isDown bool) {
	p.front.mu.Lock()
	defer p.front.mu.Unlock()
	p.front.isDown = isDown
}

// RejectCAA makes every order fail, as at a staging environment when a CAA record has the accounturi of the production account.
func (p *Pebble) RejectCAA() {
	p.front.mu.Lock()
	defer p.front.mu.Unlock()
	p.front.rejectsCAA = true
}

// ServeHTTP implements http.Handler.
func (f *front) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	status, kind, detail := f.problem(r)
	if status == 0 {
		f.pebble.ServeHTTP(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]any{"type": "urn:ietf:params:acme:error:" + kind, "detail": detail, "status": status})
}

// problem returns the error that a request gets; a status of zero is none.
func (f *front) problem(r *http.Request) (status int, kind, detail string) {
	if domain := forbiddenContact(r); domain != "" {
		return http.StatusBadRequest, "invalidContact",
			fmt.Sprintf("Error validating contact(s) :: contact email has forbidden domain %q", domain)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	path := r.URL.Path
	switch {
	case f.isDown:
		return http.StatusServiceUnavailable, "serverInternal", "The service is down for maintenance or had an internal error"
	case f.rejectsCAA && strings.HasPrefix(path, finalizePath):
		return http.StatusForbidden, "caa", "Error finalizing order :: CAA record prevents issuance"
	case f.lag > 0 && slices.ContainsFunc(replicated, func(prefix string) bool { return strings.HasPrefix(path, prefix) }):
		if f.firstRead[path].IsZero() {
			f.firstRead[path] = time.Now()
		}
		if time.Since(f.firstRead[path]) < f.lag {
			return http.StatusNotFound, "malformed", "Not found: " + path
		}
	}
	return 0, "", ""
}

// forbiddenContact returns the domain of a new account's contact if that is forbidden.
func forbiddenContact(r *http.Request) string {
	if r.URL.Path != newAccountPath {
		return ""
	}
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	var signed struct{ Payload string }
	var account struct{ Contact []string }
	_ = json.Unmarshal(body, &signed) // pebble rejects what is malformed
	payload, _ := base64.RawURLEncoding.DecodeString(signed.Payload)
	_ = json.Unmarshal(payload, &account)
	for _, contact := range account.Contact {
		if _, domain, _ := strings.Cut(strings.ToLower(contact), "@"); slices.Contains(forbiddenContacts, domain) {
			return domain
		}
	}
	return ""
}
