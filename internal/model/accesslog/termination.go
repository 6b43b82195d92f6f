package accesslog

import (
	"cmp"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// A termination code is a cause and a stage (HAProxy's configuration manual, 8.5). Common ones have their own description.
var (
	terminations = map[string]string{
		"SC": "no droplet was available, or the connection to it failed",
		"sC": "connecting to the droplet timed out",
		"sH": "the droplet did not respond in time",
		"sQ": "timed out in the queue",
		"LR": "the load balancer responded itself",
		"PR": "the request was invalid or denied",
		"PH": "the droplet's response was invalid or denied",
	}
	causes = map[byte]string{
		'C': "the client disconnected",
		'c': "the client timed out",
		'S': "the droplet closed the connection",
		's': "the droplet timed out",
		'P': "the load balancer blocked it",
		'L': "the load balancer responded itself",
		'R': "the load balancer ran out of memory, sockets or ports",
		'I': "HAProxy had an internal error",
		'D': "the droplet went down",
		'U': "a primary droplet replaced the backup",
		'K': "the load balancer closed the session",
	}
	stages = map[byte]string{
		'R': " before the request was complete",
		'Q': " in the queue",
		'C': " while connecting to the droplet",
		'H': " before the response headers",
		'D': " during the transfer",
		'L': " at the end of the transfer",
		'T': " in the tarpit",
	}
)

// WasAbandoned reports whether the client left after it had sent the whole request, and before the response headers. The termination
// code does not say whether an upload was complete: versions of HAProxy differ in its stage.
func (e *Entry) WasAbandoned() bool {
	if !strings.HasPrefix(e.Termination, "C") || e.Latency >= 0 || e.IsFromFrontend {
		return false
	}
	return e.HasNoBody() || e.IsBodyComplete || grpcMethod.MatchString(e.Path)
}

// HasNoBody reports whether the method is one that sends no body.
func (e *Entry) HasNoBody() bool { return e.Method == http.MethodGet || e.Method == http.MethodHead }

// WasAbortedByServer reports whether the server's connection failed or timed out during the transfer or at its end.
func (e *Entry) WasAbortedByServer() bool {
	code := strings.ToUpper(e.Termination)
	return code == "SD" || code == "SL"
}

// HasWholeResponse reports whether all of the server's response arrived, for a request that WasAbortedByServer. A server that closes its
// connection without reading an upload resets it, which HAProxy logs and counts like a response that was cut off.
func (e *Entry) HasWholeResponse() bool {
	if e.Bytes == 0 {
		return false
	}
	if e.Method == http.MethodHead || slices.Contains(bodilessStatuses, e.Status) {
		return true
	}
	if e.ResponseSize > 0 {
		return e.Bytes >= e.ResponseSize
	}

	// The log does not show where a chunked response ends, so one that seems to have left an upload unread is taken to be whole.
	if e.HasNoBody() {
		return false
	}
	isAccepted := e.Status/100 == 2
	return e.IsBodyPartial || !isAccepted
}

// bodilessStatuses are those of responses that end with their headers.
var bodilessStatuses = []int{http.StatusSwitchingProtocols, http.StatusNoContent, http.StatusNotModified}

// grpcMethod matches the path of a gRPC call. It declares no length, and is taken to be complete: the response times of a method to which
// clients stream include the time that they take.
var grpcMethod = regexp.MustCompile(`^/(\w+\.)+[A-Z]\w*/[A-Z]\w*$`)

// DescribeTermination returns an Entry.Termination in words.
func DescribeTermination(code string) string {
	if len(code) != 2 {
		return ""
	}
	return cmp.Or(terminations[code], cmp.Or(causes[code[0]], "the session ended")+stages[code[1]])
}
