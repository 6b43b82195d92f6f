package config

import (
	"bytes"
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// Script is what a takeover must know of a configuration file that the script of 2015 wrote.
type Script struct {
	// Timeouts are those of the file, or of the script's stock template where the file sets none. The others are zero.
	Timeouts Timeouts
	// Custom are the lines that the stock template lacks, except for those that Timeouts carries over.
	Custom []Directive
}

// Directive is a line of a configuration file.
type Directive struct {
	Line int
	// Text has no comment, and ends before any password.
	Text string
}

// The sections of the stock template.
const (
	scriptGlobal   = "global"
	scriptDefaults = "defaults"
	scriptFrontend = "frontend www-http"
	scriptBackend  = "backend www-backend"
)

// stockDirectives match the words of the stock template's lines, joined by spaces, by section. Its bind and timeouts are handled apart.
var stockDirectives = map[string]*lazyregexp.Regexp{
	scriptGlobal: oneOf(`log /dev/log (local0|local1 notice)`, `chroot /var/lib/haproxy`, `(user|group) haproxy`, `daemon`, `maxconn 2048`,
		`stats socket /run/haproxy/admin\.sock mode 660 level admin`, `stats timeout 30s`,
		`ca-base /etc/ssl/certs`, `crt-base /etc/ssl/private`, `ssl-default-bind-options no-sslv3`,
		`ssl-default-bind-ciphers kEECDH\+aRSA\+AES:kRSA\+AES:\+AES256:RC4-SHA:!kEDH:!LOW:!EXP:!MD5:!aNULL:!eNULL`),
	scriptDefaults: oneOf(`log global`, `mode http`, `option (httplog|dontlognull|forwardfor|http-server-close)`,
		`errorfile (400|403|408|500|502|503|504) /etc/haproxy/errors/\d{3}\.http`,
		`stats enable`, `stats uri /stats`, `stats realm Haproxy Statistics`,
		`stats auth \S+`), // the template's login is a placeholder
	scriptFrontend: oneOf(`default_backend www-backend`, `reqadd X-Forwarded-Proto: http`, ScriptHeaderFix),
	scriptBackend:  oneOf(`server www-\d+ [0-9.]+:80 check`),
}

// ScriptHeaderFix replaces the stock template's reqadd line, which HAProxy has rejected since 2.1.
const ScriptHeaderFix = "http-request add-header X-Forwarded-Proto http"

func oneOf(patterns ...string) *lazyregexp.Regexp {
	return lazyregexp.New("^(" + strings.Join(patterns, "|") + ")$")
}

var stockTimeouts = Timeouts{Connect: 5 * time.Second, Client: 50 * time.Second, Server: 50 * time.Second}

// timeoutSections are the sections besides defaults in which HAProxy applies a timeout.
var timeoutSections = map[string][]string{
	scriptFrontend: {"client", "http-request", "http-keep-alive"},
	scriptBackend:  {"connect", "server", "queue", "tunnel", "check"},
}

// scriptServer matches a server as the script of 2015 writes it. Its name alone proves nothing: people call servers www-1 too.
var scriptServer = lazyregexp.New(`(?m)^[ \t]*server[ \t]+www-\d+[ \t].*#[ \t]*id:\d+, hostname:`)

// HasScriptServer reports whether a configuration file has a server with the script's signature. doproxy's own files have it too.
func HasScriptServer(file []byte) bool { return scriptServer.Match(file) }

// ParseScript compares a configuration file of the script with its stock template. An empty file stands for that template.
func ParseScript(file []byte) Script {
	var s Script
	seen := map[string]bool{}
	section, number := "", 0
	for line := range bytes.Lines(file) {
		number++
		words := splitWords(string(line))
		if len(words) == 0 {
			continue
		}

		if slices.Contains(SectionKinds, words[0]) {
			section = strings.Join(words, " ")
			if stockDirectives[section] != nil && !seen[section] {
				seen[section] = true
				continue
			}
			section = "" // all of its lines are the owner's
		}
		if isStockDirective(section, words) {
			continue
		}
		if name, value, isCarried := scriptTimeout(section, words); isCarried {
			*s.Timeouts.byName()[name] = value // a later section overrides defaults
			continue
		}
		s.Custom = append(s.Custom, Directive{Line: number, Text: withoutPassword(words)})
	}

	s.Timeouts = s.Timeouts.Or(stockTimeouts)
	// Without a tunnel timeout, HAProxy applies these two to a WebSocket.
	if idle := min(s.Timeouts.Client, s.Timeouts.Server); s.Timeouts.Tunnel == 0 && idle > s.Timeouts.WithDefaults().Tunnel {
		s.Timeouts.Tunnel = idle
	}
	return s
}

func isStockDirective(section string, words []string) bool {
	if section == scriptFrontend && len(words) == 2 && words[0] == "bind" {
		return isPublicHTTP(words[1])
	}
	return section != "" && stockDirectives[section].MatchString(strings.Join(words, " "))
}

// isPublicHTTP reports whether a bind address is port 80, open to everyone. A private address is a restriction that a takeover would lift.
func isPublicHTTP(bind string) bool {
	host, isHTTP := strings.CutSuffix(bind, ":80")
	if !isHTTP {
		return false
	}
	if host == "" || host == "*" {
		return true
	}
	address, err := netip.ParseAddr(host)
	return err == nil && (address.IsUnspecified() || address.IsGlobalUnicast() && !address.IsPrivate())
}

// scriptTimeout returns the timeout that a line sets, if Timeouts can express it.
func scriptTimeout(section string, words []string) (name string, value time.Duration, isCarried bool) {
	if len(words) != 3 || words[0] != "timeout" {
		return "", 0, false
	}
	name, value = words[1], parseDuration(words[2])

	isKnown := new(Timeouts).byName()[name] != nil
	applies := section == scriptDefaults || slices.Contains(timeoutSections[section], name)
	isInRange := value >= time.Millisecond && value <= 576*time.Hour
	return name, value, isKnown && applies && isInRange
}

// withoutPassword joins a line's words, up to a keyword that a password follows.
func withoutPassword(words []string) string {
	for i, word := range words[:len(words)-1] {
		isLogin := word == "auth" && words[0] == "stats"
		if isLogin || word == "password" || word == "insecure-password" {
			return strings.Join(words[:i+1], " ") + " ..."
		}
	}
	return strings.Join(words, " ")
}

// byName returns the fields by HAProxy's names for them.
func (t *Timeouts) byName() map[string]*time.Duration {
	return map[string]*time.Duration{
		"connect": &t.Connect, "client": &t.Client, "server": &t.Server, "queue": &t.Queue,
		"http-request": &t.HTTPRequest, "http-keep-alive": &t.KeepAlive, "tunnel": &t.Tunnel, "check": &t.Check,
	}
}

// Or returns t with the values of other where it has none.
func (t Timeouts) Or(other Timeouts) Timeouts {
	fallback := other.byName()
	for name, value := range t.byName() {
		*value = cmp.Or(*value, *fallback[name])
	}
	return t
}
