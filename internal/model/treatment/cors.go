package treatment

import (
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

const (
	// CORSPrefix begins the names of all CORS headers. A rule with cors removes the application's.
	CORSPrefix = "Access-Control-"

	requestedMethod  = CORSPrefix + "Request-Method"
	requestedHeaders = CORSPrefix + "Request-Headers"
)

// CORSHeaders are the response headers that cors alone decides, even if other keys set them. They follow CORSPrefix.
var CORSHeaders = []string{"Allow-Origin", "Allow-Credentials", "Expose-Headers", "Allow-Methods", "Allow-Headers", "Max-Age"}

// selectCORS returns the option of the last rule that matches the request, or for a preflight the request that it announces.
func (a *assignment) selectCORS() Option[*inventory.CORS] {
	for _, r := range slices.Backward(a.rules) {
		if r.CORS != nil && (slices.Contains(a.selected, r) || a.req.announces(r)) {
			return Option[*inventory.CORS]{r.CORS, r.Source("cors")}
		}
	}
	return Option[*inventory.CORS]{}
}

// announces reports whether a preflight asks for a request that a rule may select. It names that request's headers, without their values.
func (r *Request) announces(rule Rule) bool {
	if !r.isPreflight() || rule.Match == nil {
		return false
	}

	announced, match := r.Request, *rule.Match
	announced.Method = r.Header.Get(requestedMethod)
	match.Headers = r.unannounced(match.Headers)
	match.HeadersContain = r.unannounced(match.HeadersContain)
	route := rule.Route()
	route.Match = &match
	return announced.IsSelectedBy(route)
}

// unannounced returns the headers of a matcher that a preflight does not ask for.
func (r *Request) unannounced(headers map[string]string) map[string]string {
	rest := map[string]string{}
	for name, value := range headers {
		if !slices.ContainsFunc(listed(r.Header, requestedHeaders), func(asked string) bool { return strings.EqualFold(asked, name) }) {
			rest[name] = value
		}
	}
	return rest
}

func (a *assignment) respondToPreflight() *Response {
	if a.out.CORS.Value == nil || !a.req.isPreflight() {
		return nil
	}
	return &Response{Kind: Preflight, Status: http.StatusNoContent, Source: a.out.CORS.Source}
}

// corsHeaders returns the changes for the selected CORS option. Every response varies by origin, even one to a request without it.
func (a *assignment) corsHeaders() HeaderChanges {
	source, values := a.out.CORS.Source, a.req.allowance(schema.WithDefaults(*a.out.CORS.Value))
	all := HeaderChanges{{Action: Include, Name: "Vary", Value: "Origin", Source: source}}
	for _, name := range CORSHeaders {
		c := HeaderChange{Action: Set, Name: CORSPrefix + name, Value: values[name], Source: source}
		if c.Value == "" {
			c.Action = Remove
		}
		all = append(all, c)
	}
	return all
}

// allowance returns the values of CORSHeaders. There are none for an origin that is not allowed.
func (r *Request) allowance(c inventory.CORS) map[string]string {
	origin := r.allowedOrigin(c.AllowOrigins)
	if origin == "" {
		return nil
	}

	values := map[string]string{"Allow-Origin": origin, "Expose-Headers": listOr(c.ExposeHeaders, "*")}
	if c.AllowCredentials {
		values["Allow-Credentials"] = "true"
	}
	if r.isPreflight() {
		values["Allow-Methods"] = listOr(c.AllowMethods, r.Header.Get(requestedMethod))
		values["Allow-Headers"] = listOr(c.AllowHeaders, r.Header.Get(requestedHeaders))
		values["Max-Age"] = strconv.Itoa(int(time.Duration(c.MaxAge).Seconds()))
	}
	return values
}

func (r *Request) allowedOrigin(allowed []string) string {
	origins := r.Header.Values("Origin")
	switch {
	case len(origins) == 0:
		return ""
	case slices.Contains(allowed, "*"):
		return "*"
	case len(origins) == 1 && regexp.MustCompile(OriginsPattern(allowed)).MatchString(origins[0]):
		return origins[0]
	}
	return ""
}

// listOr returns a header's value for a list, which is forAny if that has a star.
func listOr(items []string, forAny string) string {
	if slices.Contains(items, "*") {
		return forAny
	}
	return strings.Join(items, ", ")
}

// OriginsPattern matches the origins of a list. A star stands for one or more labels, and browsers omit a scheme's default port.
func OriginsPattern(origins []string) string {
	alternatives := make([]string, len(origins))
	for i, origin := range origins {
		for scheme, port := range map[string]string{"https://": ":443", "http://": ":80"} {
			if strings.HasPrefix(origin, scheme) {
				origin = strings.TrimSuffix(origin, port)
			}
		}
		alternatives[i] = strings.Replace(regexp.QuoteMeta(origin), `\*`, `[a-z0-9.-]+`, 1)
	}
	return "^(" + strings.Join(alternatives, "|") + ")$"
}
