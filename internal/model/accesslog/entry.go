// Package accesslog parses and filters the lines in HAProxy's log buffers.
package accesslog

import (
	"encoding/base64"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Entry is a finished request or TCP connection. Its strings may share memory with the whole log.
type Entry struct {
	Pool   string `json:"pool,omitempty"`
	Server string `json:"server,omitempty"`
	Status int    `json:"status,omitempty"`
	// Latency is the time until the server's response headers arrived. It is negative if they did not.
	Latency  time.Duration `json:"-"`
	Duration time.Duration `json:"duration,omitempty"`

	// The remaining fields are zero if the line has a custom format.
	Time        time.Time  `json:"time"`
	Client      netip.Addr `json:"client,omitzero"`
	Method      string     `json:"method,omitempty"`
	Host        string     `json:"host,omitempty"`
	Path        string     `json:"path,omitempty"`
	UserAgent   string     `json:"user_agent,omitempty"`
	RequestID   string     `json:"request_id,omitempty"`
	Bytes       int64      `json:"bytes,omitempty"`
	Termination string     `json:"termination,omitempty"` // empty if normal
	// IsFromFrontend means that the request reached no backend.
	IsFromFrontend bool `json:"-"`
	// IsBodyComplete means that the request had a Content-Length, and that so many bytes arrived.
	IsBodyComplete bool `json:"-"`
	// IsBodyPartial means that the request had a Content-Length, and that fewer bytes arrived.
	IsBodyPartial bool `json:"-"`
	// ResponseSize is what Bytes are once the whole response has arrived. It is zero if the response had no Content-Length.
	ResponseSize int64 `json:"-"`
	// IsStale means that the request failed, and came from a browser tab whose page may be of another release.
	IsStale bool `json:"-"`
	// Split is the pool whose traffic split routed the request. CheckedBy is the split's target, if its access rules were the last
	// to run. They are logged only while some split is limited to routes, or has a target with access rules.
	Split     string `json:"-"`
	CheckedBy string `json:"-"`
}

// Parse reads a line in HAProxy's HTTP or TCP log format (configuration manual, 8.2), or any line with "%b/%s %TR/%Tw/%Tc/%Tr/%Ta %ST".
// In the standard formats, those fields precede all text from the client except the host and the User-Agent, which are encoded.
func Parse(line string) (e Entry, ok bool) {
	head, request, _ := strings.Cut(line, ` "`)
	fields := strings.Fields(head)
	for i := 1; i < len(fields)-1; i++ {
		backend, server, hasServer := strings.Cut(fields[i-1], "/")
		slashes := strings.Count(fields[i], "/")
		if !hasServer || slashes != 2 && slashes != 4 || strings.Trim(fields[i], "/+-0123456789") != "" {
			continue
		}
		timers, rest, terminationAt := strings.Split(fields[i], "/"), fields[i+1:], 1
		e = Entry{Pool: backend, Latency: -1, Duration: milliseconds(timers[slashes])}
		if !strings.HasPrefix(server, "<") { // such as <NOSRV>
			e.Server = server
		}
		if isHTTP := slashes == 4; isHTTP {
			e.Latency, e.Status, rest, terminationAt = milliseconds(timers[3]), max(0, int(number(rest[0]))), rest[1:], 3
		}
		if i >= 5 && strings.HasPrefix(fields[i-3], "[") && len(rest) > terminationAt {
			e.parseHeader(fields[:i-4], fields[i-4], fields[i-2])
			e.parseRequest(request)
			e.Bytes = number(rest[0])
			if code := rest[terminationAt]; len(code) >= 2 && code[:2] != "--" {
				e.Termination = escape(code[:2])
			}
		}
		return e, true
	}
	return Entry{}, false
}

// parseHeader reads a syslog header in the format "rfc5424" or "timed", and the fields that follow it.
func (e *Entry) parseHeader(header []string, client, frontend string) {
	_, stamp, _ := strings.Cut(header[0], ">")
	pool := ""
	if len(header) >= 7 {
		stamp, pool = header[1], strings.TrimPrefix(header[6], "-")
	}
	for _, field := range header {
		switch key, value, _ := strings.Cut(field, "="); {
		case value == "-": // unset
		case key == "split":
			e.Split = value
		case key == "checked_by":
			e.CheckedBy = value
		case key == "stale":
			e.IsStale = value == "1"
		case key == "body":
			e.parseBody(value)
		case key == "response":
			e.ResponseSize = number(value)
		case key == "agent":
			agent, _ := base64.RawURLEncoding.DecodeString(value)
			e.UserAgent = printable(agent)
		case key == "id":
			e.RequestID = escape(value)
		case key == "host":
			host, _ := url.PathUnescape(value)
			e.Host = escape(NormalizeHost(host))
		}
	}
	e.Time, _ = time.Parse(time.RFC3339Nano, stamp)
	address, _ := netip.ParseAddr(client[:max(0, strings.LastIndexByte(client, ':'))])
	e.Client = address.Unmap()
	if e.Server == "" && e.Pool == strings.TrimSuffix(frontend, "~") {
		e.Pool, e.IsFromFrontend = escape(pool), true
	}
}

// parseBody reads the bytes of a request that arrived, those of its headers, and its Content-Length, which are separated by slashes.
func (e *Entry) parseBody(field string) {
	sizes := strings.Split(field, "/")
	if len(sizes) != 3 || slices.Contains(sizes, "-") {
		return
	}
	e.IsBodyComplete = number(sizes[0]) >= number(sizes[1])+number(sizes[2])
	e.IsBodyPartial = !e.IsBodyComplete
}

func (e *Entry) parseRequest(request string) {
	method, rest, isValid := strings.Cut(strings.TrimSuffix(request, `"`), " ")
	if !isValid {
		return
	}
	target, _, _ := strings.Cut(rest, " ")
	if _, address, isAbsolute := strings.Cut(target, "://"); isAbsolute && target[0] != '/' { // as in HTTP/2
		_, path, _ := strings.Cut(address, "/")
		target = "/" + path
	}
	e.Method, e.Path = escape(method), escape(target)
}

// escape percent-encodes everything but printable ASCII. HAProxy's own escapes, such as #22, take the same form.
func escape(text string) string {
	var out strings.Builder
	out.Grow(len(text))
	for _, c := range []byte(text) {
		switch {
		case c == '#':
			out.WriteByte('%')
		case c <= ' ' || c > '~':
			fmt.Fprintf(&out, "%%%02X", c)
		default:
			out.WriteByte(c)
		}
	}
	return out.String()
}

// printable percent-encodes everything but printable ASCII and spaces.
func printable(text []byte) string {
	var out strings.Builder
	for _, c := range text {
		if c < ' ' || c > '~' {
			fmt.Fprintf(&out, "%%%02X", c)
		} else {
			out.WriteByte(c)
		}
	}
	return out.String()
}

func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

func milliseconds(text string) time.Duration { return time.Duration(number(text)) * time.Millisecond }
