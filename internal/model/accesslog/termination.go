package accesslog

import (
	"cmp"
	"net/http"
	"regexp"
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
	hasNoBody := e.Method == http.MethodGet || e.Method == http.MethodHead
	return hasNoBody || e.IsBodyComplete || grpcMethod.MatchString(e.Path)
}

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
