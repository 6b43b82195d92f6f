package treatment

import (
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
)

// HeaderAction is what a HeaderChange does.
type HeaderAction int

// The actions.
const (
	Set          HeaderAction = iota // replaces the header
	Add                              // adds a line
	SetDefault                       // sets the header if it is missing
	Include                          // adds a line, unless the header lists the value
	Remove                           // removes the header
	RemovePrefix                     // removes the headers whose names begin so
)

// HeaderChange is one change of a request's or a response's headers.
type HeaderChange struct {
	Action      HeaderAction
	Name, Value string
	// SuccessOnly limits it to responses with a status below 400.
	SuccessOnly bool
	Source
}

// HeaderChanges are made in order.
type HeaderChanges []HeaderChange

// These stand for values that the request alone does not determine. The address is reserved for documentation, so no application
// trusts it.
const (
	AnyRequestID = "00000000-0000-4000-8000-000000000000"
	anyAddress   = "192.0.2.1"
)

// Apply returns a changed copy of the headers of a response with a status, or with status 0 of a request.
func (all HeaderChanges) Apply(original http.Header, status int) http.Header {
	header := make(http.Header, len(original))
	maps.Copy(header, original.Clone())
	for i := range all {
		if c := &all[i]; !c.SuccessOnly || status < http.StatusBadRequest {
			c.apply(header)
		}
	}
	return header
}

func (c *HeaderChange) apply(header http.Header) {
	switch c.Action {
	case Set:
		header.Set(c.Name, c.Value)
	case Add:
		header.Add(c.Name, c.Value)
	case SetDefault:
		if len(header.Values(c.Name)) == 0 {
			header.Set(c.Name, c.Value)
		}
	case Include:
		if !slices.ContainsFunc(listed(header, c.Name), func(value string) bool { return strings.EqualFold(value, c.Value) }) {
			header.Add(c.Name, c.Value)
		}
	case Remove:
		header.Del(c.Name)
	case RemovePrefix:
		maps.DeleteFunc(header, func(name string, _ []string) bool {
			return strings.HasPrefix(strings.ToLower(name), strings.ToLower(c.Name))
		})
	}
}

// then returns the changes followed by others, without those that have no effect on the result.
func (all HeaderChanges) then(more ...HeaderChange) HeaderChanges {
	for _, c := range more {
		if c.Action == SetDefault && all.alwaysSets(&c) {
			continue
		}
		if c.Action == Set || c.Action == Remove {
			all = slices.DeleteFunc(all, func(earlier HeaderChange) bool { return c.covers(&earlier) })
		}
		all = append(all, c)
	}
	return all
}

// covers reports whether the change is made to the same header as another one, whenever that is made.
func (c *HeaderChange) covers(other *HeaderChange) bool {
	return strings.EqualFold(c.Name, other.Name) && (!c.SuccessOnly || other.SuccessOnly)
}

// alwaysSets reports whether the changes leave the header that a default would set.
func (all HeaderChanges) alwaysSets(fallback *HeaderChange) bool {
	for _, c := range slices.Backward(all) {
		switch {
		case !strings.EqualFold(c.Name, fallback.Name):
		case c.Action == Remove:
			return false
		case c.covers(fallback):
			return true
		}
	}
	return false
}

// declaredChanges returns the changes for one of the keys that list headers. source has that key.
func declaredChanges(action HeaderAction, headers map[string]string, source Source, successOnly bool) (all HeaderChanges) {
	for name, value := range lists.ByKey(headers) {
		c := HeaderChange{action, name, value, successOnly, Source{source.Pool, source.Section, source.Key + "." + name}}
		if value == "" {
			c.Action = Remove
		} else if action == Set && strings.EqualFold(name, "Set-Cookie") { // the application's cookies stay
			c.Action = Add
		}
		all = append(all, c)
	}
	return all
}

// requestHeaders returns the changes of a forwarded request. Rules override the pools' options, and the target's override the owner's.
func (a *assignment) requestHeaders(arrival HeaderChanges) HeaderChanges {
	all := slices.Clone(arrival).then(a.requestIDs()...)
	if a.route != nil {
		all = all.then(HeaderChange{Action: Set, Name: "X-Forwarded-Prefix", Value: ForwardedPrefix(a.route)})
	}

	properties := map[string]string{
		"client_ip": a.req.address(), "scheme": a.req.Scheme(), "host": a.req.Host, "port": strconv.Itoa(a.req.port()),
	}
	for _, p := range a.pools {
		for _, c := range declaredChanges(Set, p.Backend.RequestHeadersFrom, poolSource(p, "request_headers_from"), false) {
			c.Value = properties[c.Value]
			all = all.then(c)
		}
		all = all.then(declaredChanges(Set, p.Backend.RequestHeaders, poolSource(p, "request_headers"), false)...)
	}

	for _, r := range a.selected {
		all = all.then(r.requestHeaders()...)
	}
	return all
}

func (r *Request) address() string {
	if r.Client == nil {
		return anyAddress
	}
	return r.Client.Address.String()
}

func (a *assignment) requestIDs() (all HeaderChanges) {
	for _, p := range a.pools {
		if name := p.Backend.RequestID; name != "" {
			all = append(all, HeaderChange{Action: Set, Name: name, Value: AnyRequestID, Source: poolSource(p, "request_id")})
		}
	}
	return all
}

func (a *assignment) poolResponseHeaders() HeaderChanges {
	return declaredChanges(Set, a.owner.Backend.ResponseHeaders, poolSource(a.owner, "response_headers"), false)
}

// responseHeaders returns the changes of any response, including the load balancer's own. Rules override the options of the owner.
func (a *assignment) responseHeaders() (all HeaderChanges) {
	cors := a.out.CORS
	if cors.Value != nil {
		all = HeaderChanges{{Action: RemovePrefix, Name: CORSPrefix, Source: cors.Source}}
	}

	all = all.then(a.requestIDs()...).then(a.poolResponseHeaders()...)
	for _, r := range a.selected {
		all = all.then(r.responseHeaders()...)
	}
	if cors.Value != nil {
		all = all.then(a.corsHeaders()...)
	}
	return all
}

func (r Rule) requestHeaders() HeaderChanges {
	return declaredChanges(Set, r.RequestHeaders, r.Source("request_headers"), false)
}

func (r Rule) responseHeaders() HeaderChanges {
	return slices.Concat(
		declaredChanges(Set, r.ResponseHeaders, r.Source("response_headers"), r.SuccessOnly),
		declaredChanges(SetDefault, r.DefaultResponseHeaders, r.Source("default_response_headers"), r.SuccessOnly),
		declaredChanges(Add, r.AddResponseHeaders, r.Source("add_response_headers"), r.SuccessOnly))
}
