package inventory

import (
	"cmp"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// Rule has options for some of a pool's requests. Every rule that matches applies, and a later one overrides an earlier one.
type Rule struct {
	// These select the requests, as they do in a Route. A rule without them applies to the whole pool.
	Host  string        `json:"host,omitempty" none:"any" check:"host" fold:"host"`
	Path  string        `json:"path,omitempty" none:"any" check:"path"`
	Exact bool          `json:"exact,omitempty"`
	Match *RequestMatch `json:"match,omitempty" none:"any"`

	Timeout          Duration `json:"timeout,omitempty" none:"backend.timeout" min:"100ms" max:"24h"`
	ClientTimeout    Duration `json:"client_timeout,omitempty" none:"haproxy.timeouts.client" min:"100ms" max:"24h"`
	WebSocketTimeout Duration `json:"websocket_timeout,omitempty" none:"haproxy.timeouts.tunnel" min:"100ms" max:"24h"`

	RequestHeaders map[string]string `json:"request_headers,omitempty" none:"none" check:"request_header" most:"20"`
	// ResponseHeaders replace the application's, AddResponseHeaders join them, and DefaultResponseHeaders are set if it sends none.
	ResponseHeaders        map[string]string `json:"response_headers,omitempty" none:"none" check:"response_header" most:"20"`
	AddResponseHeaders     map[string]string `json:"add_response_headers,omitempty" none:"none" check:"response_header" most:"20"`
	DefaultResponseHeaders map[string]string `json:"default_response_headers,omitempty" none:"none" check:"response_header" most:"20"`
	// SuccessOnly limits all three to responses with a status below 400.
	SuccessOnly bool  `json:"success_only,omitempty"`
	CORS        *CORS `json:"cors,omitempty" none:"none"`

	MaxBodyMiB int        `json:"max_body_mib,omitempty" none:"backend.max_body_mib" min:"1" max:"1000000"`
	RateLimit  *RateLimit `json:"rate_limit,omitempty" none:"no limit of its own"`
	Deny       bool       `json:"deny,omitempty"`

	Respond *FixedResponse `json:"respond,omitempty" none:"the application responds"`
}

// Route returns the requests that the rule selects.
func (r *Rule) Route() Route {
	return Route{Host: r.Host, Path: r.Path, Exact: r.Exact, Match: r.Match}
}

// Restricts reports whether the rule has a limit or a denial. Those apply to every spelling of its path, as access rules do.
func (r *Rule) Restricts() bool { return r.Deny || r.RateLimit != nil || r.MaxBodyMiB > 0 }

// HasResponseHeaders reports whether the rule changes response headers, apart from CORS.
func (r *Rule) HasResponseHeaders() bool {
	return len(r.ResponseHeaders)+len(r.AddResponseHeaders)+len(r.DefaultResponseHeaders) > 0
}

// Violations implements schema.Checker.
func (r *Rule) Violations() []Violation {
	var all violations
	selector := Rule{Host: r.Host, Path: r.Path, Exact: r.Exact, Match: r.Match}
	all.check(!reflect.DeepEqual(*r, selector), "timeout", "",
		"is missing, and the rule has no other option: set one, such as timeout, response_headers or deny")
	all.checkExact("", r.Exact, r.Path)
	all.check(r.Host != "*", "host", r.Host, "is not a host name: omit it to match any host")
	all.check(!r.SuccessOnly || r.HasResponseHeaders(), "success_only", true, "only applies to response headers: set some in this rule")
	all.check(!r.Deny || r.Respond == nil, "deny", true, "conflicts with respond: remove one")
	all.check(!r.Deny || r.Route() != Route{}, "deny", true, "would deny every request: set host, path or match")
	all.check(!r.Restricts() || !strings.Contains(CanonicalPath(r.Path), ";"), "path", r.Path,
		"has ;parameters, which limits and denials ignore: remove them")
	for key, headers := range map[string]map[string]string{
		"add_response_headers": r.AddResponseHeaders, "default_response_headers": r.DefaultResponseHeaders,
	} {
		for name, value := range headers {
			all.check(value != "", key+"."+name, "", `needs a value: to remove the header, set it to "" in response_headers`)
		}
	}
	slices.SortStableFunc(all, func(a, b Violation) int { return strings.Compare(a.Field, b.Field) })
	return all
}

// FixedResponse is one that the load balancer sends in place of the application.
type FixedResponse struct {
	Status      int    `json:"status,omitempty" default:"200" min:"200" max:"599"`
	Body        string `json:"body,omitempty" none:"empty" check:"fixed_body"`
	ContentType string `json:"content_type,omitempty" default:"text/plain" check:"content_type"`
}

// StatusCode returns Status or its default.
func (f *FixedResponse) StatusCode() int { return cmp.Or(f.Status, http.StatusOK) }

// Violations implements schema.Checker.
func (f *FixedResponse) Violations() []Violation {
	var all violations
	mayHaveBody := f.Status != http.StatusNoContent && f.Status != http.StatusNotModified
	all.check(f.Body == "" || mayHaveBody, "status", f.Status, "has no body: remove body, or use 200")
	return all
}

func checkFixedBody(text string) string {
	const longest = 4 << 10
	if len(text) > longest {
		return fmt.Sprintf("has %d bytes, and may have at most 4 KiB: let the application serve it", len(text))
	}
	return checkPage(text)
}

// CORS lets pages of other origins call the application. It has the meaning of the Gateway API's filter.
type CORS struct {
	AllowOrigins     []string `json:"allow_origins" check:"origin" fold:"host" most:"64"`
	AllowMethods     []string `json:"allow_methods,omitempty" none:"GET, HEAD and POST" check:"cors_method" most:"20"`
	AllowHeaders     []string `json:"allow_headers,omitempty" none:"none" check:"cors_header" most:"30"`
	ExposeHeaders    []string `json:"expose_headers,omitempty" none:"none" check:"cors_header" most:"30"`
	AllowCredentials bool     `json:"allow_credentials,omitempty"`
	MaxAge           Duration `json:"max_age,omitempty" default:"5s" min:"1s" max:"24h"`
}

// Violations implements schema.Checker.
func (c *CORS) Violations() []Violation {
	var all violations
	all.check(len(c.AllowOrigins) > 0, "allow_origins", "", `is missing: list origins such as https://app.example.com, or "*"`)
	all.check(!c.AllowCredentials || !slices.Contains(c.AllowOrigins, "*"), "allow_origins", "*",
		"would let any site use its visitors' credentials: list the origins, or remove allow_credentials")
	all.check(!c.AllowCredentials || !slices.Contains(c.ExposeHeaders, "*"), "expose_headers", "*",
		"has no effect with allow_credentials: list the headers")
	return all
}

var (
	originPattern      = lazyregexp.New(`^(\*|[a-z][a-z0-9+.-]{0,30}://((\*\.)?[a-z0-9]([a-z0-9.-]{0,250}[a-z0-9])?)(:[0-9]{1,5})?)$`)
	contentTypePattern = lazyregexp.New(`^[\w.+-]{1,64}/[\w.+-]{1,64}(; ?[\w-]{1,32}=[\w.-]{1,64}){0,2}$`)
)

// HeaderSources are the values of Backend.RequestHeadersFrom.
var HeaderSources = []string{"client_ip", "scheme", "host", "port"}

func checkHeaderSource(entry string) string {
	name, source, _ := strings.Cut(entry, "=")
	return cmp.Or(checkHeader(name, ""), unless(slices.Contains(HeaderSources, source), "must be client_ip, scheme, host or port"))
}

// withHeaderSecrets returns a copy of the rules with the secrets in their headers replaced.
func withHeaderSecrets(rules []Rule, replace func(field, text string) string) []Rule {
	rules = slices.Clone(rules)
	for i := range rules {
		r, at := &rules[i], fmt.Sprintf("backend.rules[%d].", i)
		r.Match = r.Match.withSecrets(at+"match.", replace)
		r.RequestHeaders = withSecrets(r.RequestHeaders, at+"request_headers.", replace)
		r.ResponseHeaders = withSecrets(r.ResponseHeaders, at+"response_headers.", replace)
		r.AddResponseHeaders = withSecrets(r.AddResponseHeaders, at+"add_response_headers.", replace)
		r.DefaultResponseHeaders = withSecrets(r.DefaultResponseHeaders, at+"default_response_headers.", replace)
	}
	return rules
}

// HasBodyLimit reports whether the pool, or any of its rules, limits request bodies.
func (b *Backend) HasBodyLimit() bool {
	return b.MaxBodyMiB > 0 || slices.ContainsFunc(b.Rules, func(r Rule) bool { return r.MaxBodyMiB > 0 })
}
