// Package healthcheck translates HAProxy's health check results into words.
package healthcheck

import (
	"cmp"
	"fmt"
	"strings"
)

// failures has the values of check_status (HAProxy's management guide, "show stat") that need no further detail.
var failures = map[string]string{
	"SOCKERR": "socket error on the load balancer",
	"L4CON":   "connection refused",
	"L4TOUT":  "connection timed out",
	"L6TOUT":  "TLS handshake timed out",
	"L6RSP":   "TLS handshake failed",
	"L7TOUT":  "response timed out",
	"L7RSP":   "invalid response",
	"L7STS":   "unexpected HTTP status",
	"HANA":    "too many failed requests",
}

// OfWorker follows the HTTP status of a worker's check. It comes from the droplet's status unit, because a worker serves no HTTP.
const OfWorker = ", worker"

// workerFailures explains the statuses of the unit's HealthPath.
var workerFailures = map[string]string{"L7STS/503": "the container is not running", "L7STS/424": "the health command does not pass"}

// Describe returns why a health check failed, such as "connection refused on port 8080". The result is as nodes report it: "L4CON" or
// "L7STS/400, Host: localhost". A port of 0 is omitted. Describe returns "" for a check that passed or has not run, and an unknown code
// unchanged.
func Describe(result string, port uint16) string {
	if code, isWorker := strings.CutSuffix(result, OfWorker); isWorker {
		return cmp.Or(workerFailures[code], "the worker is not healthy") // HAProxy clears the status while the next check runs
	}
	result, host, hasHost := strings.Cut(result, ", Host: ")
	code, status, _ := strings.Cut(result, "/")
	text, isKnown := failures[code]
	switch {
	case code == "", code == "UNK", code == "INI", !isKnown && strings.Contains(code, "OK"):
		return ""
	case !isKnown:
		text = result
	case code == "L7STS" && status != "" && status != "0": // HAProxy clears it while the next check runs
		text = "HTTP status " + status
	}
	if hasHost {
		text += " for Host: " + host
	}
	if port != 0 {
		text += fmt.Sprintf(" on port %d", port)
	}
	return text
}

// IsConnectError reports whether a check got no connection, which is normal until a new droplet has started its application.
func IsConnectError(result string) bool { return result == "L4CON" || result == "L4TOUT" }

// MemberFix is Fix for an existing server.
func MemberFix(result string) string {
	if IsConnectError(result) {
		return "check backend.port, that the application listens on the private address, and that the firewall admits the load balancers"
	}
	return Fix(result)
}

// Fix returns what to look at when a check keeps failing with this result.
func Fix(result string) string {
	switch {
	case strings.HasSuffix(result, OfWorker):
		return "see `doproxy logs --app`"
	case IsConnectError(result):
		return "if the application should be running by now, check backend.port, the firewall, and /var/log/cloud-init-output.log on the droplet"
	case strings.HasPrefix(result, "L6"):
		return "check backend.tls and the droplet's TLS certificate"
	case Suggest(result) != "":
		return Suggest(result)
	case IsErrorResponse(result):
		return "check backend.health_path, backend.health_host, backend.health_status and the application's log"
	}
	return "check backend.protocol, backend.tls and the application's log"
}

// IsErrorResponse reports whether the application runs, and responds to a check with an error.
func IsErrorResponse(result string) bool { return strings.HasPrefix(result, "L7STS") }

// rejections has the statuses that waiting rarely cures, each with what to change. Servers respond with 502, 503 and 504 while they start.
var rejections = map[string]string{
	"L7STS/401": fixPath, "L7STS/404": fixPath, "L7STS/405": fixPath,
	"L7STS/400": fixHost, "L7STS/403": fixHost, "L7STS/421": fixHost,
	"L7STS/500": "fix the error in the application's log, or " + fixPath,
}

const (
	fixPath = "set backend.health_path to a path that returns 200"
	fixHost = "the application probably rejects this host name: allow it there, or set backend.health_host to one that it allows"
	// Redirects pass by default, so they fail a check only with backend.health_status.
	fixScheme    = "the application probably redirects to HTTPS: serve the site over HTTPS, and set backend.health_as_client to true"
	fixRateLimit = "the health checks have probably used up the application's rate limit: exempt backend.health_path from its rate limiter"
)

// RateLimited is the result of a check that fails with status 429.
const RateLimited = "L7STS/429"

// IsRateLimited reports whether the application responds to a check with 429. That is no rejection, because waiting cures it.
func IsRateLimited(result string) bool {
	code, _, _ := strings.Cut(result, ",")
	return code == RateLimited
}

// IsRejection reports whether the application rejects the check's request in a way that waiting rarely cures.
func IsRejection(result string) bool {
	code, _, _ := strings.Cut(result, ",")
	_, isRejection := rejections[code]
	return isRejection
}

// Suggest returns the likely cause of a rejection, a redirect or a rate limit, and "" for any other result.
func Suggest(result string) string {
	code, _, _ := strings.Cut(result, ",")
	if strings.HasPrefix(code, "L7STS/3") {
		return fixScheme
	}
	if IsRateLimited(result) {
		return fixRateLimit
	}
	return rejections[code]
}
