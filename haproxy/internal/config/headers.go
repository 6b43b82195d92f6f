package config

import (
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// HeaderRules returns RequestHeaderRules and ResponseHeaderRules together.
func (b Backend) HeaderRules() (rules []string) {
	return append(b.RequestHeaderRules(), b.ResponseHeaderRules()...)
}

// headerSources has the sample for each of inventory.HeaderSources. The frontend has already applied the trusted proxies.
var headerSources = map[string]string{
	"client_ip": "src", "scheme": "req.hdr(X-Forwarded-Proto,1),lower", "host": "req.fhdr(host),host_only,lower", "port": "dst_port",
}

// RequestHeaderRules returns the lines that set and remove request headers, and those for the timeouts of rules.
func (b Backend) RequestHeaderRules() []string {
	var l ruleList
	for name, source := range lists.ByKey(b.Options.RequestHeadersFrom) {
		l.addf("http-request set-header %s %%[%s]", name, headerSources[source])
	}
	return slices.Concat(l, headerRules("http-request", b.RequestHeaders), b.backendRules())
}

// ResponseHeaderRules returns the lines that set and remove response headers. They belong in the frontend, because redirects and
// rate-limited requests never reach the backend.
func (b Backend) ResponseHeaderRules() []string {
	return headerRules("http-after-response", b.ResponseHeaders)
}

func headerRules(ruleset string, headers map[string]string) (rules []string) {
	for name, value := range lists.ByKey(headers) {
		switch {
		case value == "":
			rules = append(rules, ruleset+" del-header "+name)
		case strings.EqualFold(name, "Set-Cookie"): // the application's cookies stay
			rules = append(rules, ruleset+" add-header "+name+" "+quoteFormat(value))
		default:
			rules = append(rules, ruleset+" set-header "+name+" "+quoteFormat(value))
		}
	}
	return rules
}

// quoteFormat writes a text as one word that HAProxy takes for a log-format string with nothing to replace in it.
func quoteFormat(text string) string {
	return "'" + strings.NewReplacer("%", "%%", "'", `'\''`).Replace(text) + "'"
}

// defaultMaxHeader is the Config.MaxHeader of HAProxy's own buffers, which have 16 KiB with the reserve.
const defaultMaxHeader = 15 << 10

// headerReserve is how much of each buffer HAProxy keeps free for changes of headers (configuration manual, "tune.maxrewrite"). Where a
// body fills the rest, it responds with an error in place of a header that does not fit.
func headerReserve(backends []Backend) int {
	const (
		byDefault = 1024
		forOthers = 512 // such as X-Forwarded-For
	)
	longest := 0
	for i := range backends {
		b := &backends[i]
		request := headersSize(b.RequestHeaders) + len(b.Options.RequestHeadersFrom)*sourcedHeaderSize
		response := headersSize(b.ResponseHeaders)
		for j := range b.Options.Rules { // all of them may match
			r := &b.Options.Rules[j]
			request += headersSize(r.RequestHeaders)
			response += headersSize(r.ResponseHeaders, r.AddResponseHeaders, r.DefaultResponseHeaders) + corsSize(r.CORS)
		}
		longest = max(longest, request, response)
	}
	return (max(byDefault, longest+forOthers) + byDefault - 1) / byDefault * byDefault
}

// sourcedHeaderSize is the room for a header whose value comes from the request.
const sourcedHeaderSize = 128

func headersSize(all ...map[string]string) (size int) {
	for _, headers := range all {
		for name, value := range headers {
			size += len(name) + len(value) + 16
		}
	}
	return size
}

func corsSize(c *inventory.CORS) int {
	if c == nil {
		return 0
	}
	return 3*sourcedHeaderSize + len(strings.Join(c.ExposeHeaders, ", "))
}

// shortHeader is the size of a short header. A message may have as many headers as fit at that size.
const shortHeader = 32
