package inventory

import (
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

var headerPattern = lazyregexp.New(`^[a-zA-Z0-9][a-zA-Z0-9_-]{0,63}$`)

// isHeaderValue says whether HAProxy sends a text as it is.
func isHeaderValue(text string) bool {
	const longest = 4000
	isOther := func(c rune) bool { return c < ' ' || c > '~' }
	return len(text) <= longest && !strings.ContainsFunc(text, isOther) && strings.TrimSpace(text) == text
}

// connectionHeaders are about one connection, or about how a message is written on it. HAProxy sets them itself.
var connectionHeaders = []string{
	"connection", "content-length", "keep-alive", "proxy-connection", "te", "trailer", "transfer-encoding", "upgrade",
}

// checkHeader says what is wrong with a header that is to be set, or removed if the value is empty.
func checkHeader(name, value string) string {
	switch {
	case !headerPattern.MatchString(name):
		return "must have a name of 1 to 64 letters, digits, - and _"
	case slices.Contains(connectionHeaders, strings.ToLower(name)):
		return "cannot be changed: each load balancer sets " + name + " for its own connections"
	case strings.EqualFold(name, "X-Doproxy-Route"):
		return "cannot be changed: doproxy itself uses it"
	case !isHeaderValue(value):
		return "must be one line of at most 4000 printable ASCII characters, without leading or trailing spaces"
	}
	return ""
}
