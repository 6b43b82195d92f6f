package treatment

import (
	"cmp"
	"net/http"
	"net/netip"
	"time"

	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
)

// Request is an HTTP request as a client sends it. Its host has no port.
type Request struct {
	routing.Request
	IsTLS bool
	// Port is the load balancer's. Zero is the default of the scheme.
	Port int
	// Client is nil for any client that passes the access rules, and that no limit or maintenance exempts.
	Client *Client
}

// Client is the sender of a request.
type Client struct {
	Address netip.Addr
	// HasCredentials means that it has every password and certificate that access rules ask for.
	HasCredentials bool
}

// Treatment is what happens to a request.
type Treatment struct {
	Route routing.Decision
	// Owner is the pool whose route matches. It is nil if there is none.
	Owner *inventory.Pool
	Path  Path
	// IsSplit means that the owner's traffic split chooses among the Outcomes.
	IsSplit bool
	// Outcomes has one entry for each pool that may get the request, the owner first. It is never empty.
	Outcomes []Outcome
}

// Outcome is what happens to a request that is assigned to one pool. Options that have no effect on it are zero.
type Outcome struct {
	// Pool is nil if no route matches.
	Pool *inventory.Pool
	// Percent is the share of such requests that get this outcome while all pools are healthy.
	Percent int
	// Response is nil if the request is forwarded, provided that it stays within its limits.
	Response *Response

	// Access has the access rules that cover the path, and IsClosed reports whether one of backend.rules responds to it with an error.
	// Both hold even if an earlier step responds, such as a redirect.
	Access   []Option[*inventory.AccessRule]
	IsClosed bool

	// Limits count the request in this order. The first one that is used up responds with 429.
	Limits      []Limit
	MaxRequests Option[int]
	MaxBodyMiB  Option[int]

	Timeout, ClientTimeout, WebSocketTimeout Option[time.Duration]
	// HasOwnTimeout means that a rule for only some paths or terms sets a Timeout, so the operator expects the request to take long.
	HasOwnTimeout bool

	CORS Option[*inventory.CORS]
	// ForwardedPath is the path that the application gets, with its escapes.
	ForwardedPath                   string
	RequestHeaders, ResponseHeaders HeaderChanges
}

// Source names the setting from which something comes. It is zero for the load balancer's own behavior.
type Source struct {
	Pool string
	// Section is "backend", or an entry of one of its lists, such as "backend.rules[2]".
	Section string
	// Key is the key in that section, such as "timeout" or "request_headers.X-User". It is empty for a whole entry.
	Key string
}

// Field returns the path of the setting in its pool.
func (s Source) Field() string {
	if s.Key == "" {
		return s.Section
	}
	return s.Section + "." + s.Key
}

// Option is a value in effect, with its source.
type Option[T any] struct {
	Value T
	Source
}

// Limit is a rate limit, with its defaults. Each has its own counter.
type Limit = Option[inventory.RateLimit]

// Response is one that the load balancer sends itself.
type Response struct {
	Kind   ResponseKind
	Status int
	// Location is set for redirects, and Body for FixedResponse.
	Location, Body string
	Source
}

// ResponseKind is why the load balancer responds itself.
type ResponseKind int

// The kinds of responses, in the order in which they are decided.
const (
	AmbiguousPath ResponseKind = iota
	Challenge
	HTTPSRedirect
	HostRedirect
	NoRoute
	AccessDenied
	Preflight
	Denied
	PasswordRequired
	Redirect
	FixedResponse
	BadRewrite
	Maintenance
)

// Scheme returns "http" or "https".
func (r *Request) Scheme() string {
	if r.IsTLS {
		return "https"
	}
	return "http"
}

func (r *Request) port() int {
	if r.IsTLS {
		return cmp.Or(r.Port, 443)
	}
	return cmp.Or(r.Port, 80)
}

// isPreflight reports whether the request is a browser's CORS preflight.
func (r *Request) isPreflight() bool {
	hasHeaders := r.Header.Get("Origin") != "" && r.Header.Get(requestedMethod) != ""
	return r.Method == http.MethodOptions && hasHeaders
}

// Sources returns the settings that have an effect on the request.
func (o *Outcome) Sources() []Source {
	all := []Source{
		o.MaxRequests.Source, o.MaxBodyMiB.Source, o.Timeout.Source, o.ClientTimeout.Source, o.WebSocketTimeout.Source, o.CORS.Source,
	}
	if o.Response != nil {
		all = append(all, o.Response.Source)
	}
	for i := range o.Limits {
		all = append(all, o.Limits[i].Source)
	}
	for _, changes := range []HeaderChanges{o.RequestHeaders, o.ResponseHeaders} {
		for i := range changes {
			all = append(all, changes[i].Source)
		}
	}
	return all
}
