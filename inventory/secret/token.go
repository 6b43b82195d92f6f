package secret

import (
	"encoding/binary"
	"strings"
	"unicode/utf16"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// What tokens of doproxy begin with: those of the API, and those with which a node joins the store.
const (
	APIToken  = "doproxy_"
	JoinToken = "doproxy-join-"
)

var digitalOcean = lazyregexp.New(`^do[opr]_v1_`)

// IsOfDigitalOcean says whether a text looks like a token of DigitalOcean.
func IsOfDigitalOcean(text string) bool { return digitalOcean.MatchString(text) }

// assignment is a line of an environment file or a script, such as export DIGITALOCEAN_TOKEN="…", or a key of YAML.
var assignment = lazyregexp.New(`^(?:export\s+|set\s+|\$env:)?[A-Za-z_][A-Za-z0-9_]*\s*[=:]\s*([^=\s].*)$`)

// TokenIn returns the token in a file that may have more than that: the name of a variable before it, quotes, or a byte order mark.
func TokenIn(data []byte) string {
	text := TextIn(data)
	if m := assignment.FindStringSubmatch(text); m != nil {
		text = strings.TrimSuffix(m[1], ";")
	}
	if n := len(text); n > 1 && (text[0] == '"' || text[0] == '\'') && text[n-1] == text[0] {
		text = text[1 : n-1]
	}
	return text
}

// TextIn returns a short text from a file without what editors put around it. PowerShell writes UTF-16.
func TextIn(data []byte) string {
	if text := string(data); strings.HasPrefix(text, "\xff\xfe") {
		units := make([]uint16, 0, len(data)/2)
		for i := 2; i+1 < len(data); i += 2 {
			units = append(units, binary.LittleEndian.Uint16(data[i:]))
		}
		data = []byte(string(utf16.Decode(units)))
	}
	return strings.TrimSpace(strings.TrimPrefix(string(data), "\ufeff"))
}
