package config

import (
	"bytes"
	_ "embed"
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory"
)

// HAProxy's rules cannot count a body while it streams, so a Lua filter does. A filter costs every request of its section some time, and
// is therefore only in the backends that need it.

//go:embed bodylimit.lua
var bodyFilterScript string

func (c *Config) bodyFilterFile() SideFile {
	return newSideFile(c.File, "body", ".lua", bodyFilterScript)
}

// addBodyLimit applies the limit of the last rule that matches, or else the pool's.
func (l *ruleList) addBodyLimit(p *party) {
	isOwn := p.on
	if slices.ContainsFunc(p.Options.Rules, func(r inventory.Rule) bool { return r.MaxBodyMiB > 0 }) {
		chosen := p.ruleVariable("body", 0)
		for i := range slices.Backward(p.Options.Rules) {
			if limit := p.Options.Rules[i].MaxBodyMiB; limit > 0 {
				l.addf("http-request set-var(%s) int(%d) if %s !{ var(%[1]s) -m found }", chosen, i, p.isRestrictedBy(i))
				l.limitBody(limit, fmt.Sprintf("%s { var(%s) -m int %d }", p.on, chosen, i))
			}
		}
		isOwn += " !{ var(" + chosen + ") -m found }"
	}
	if p.Options.MaxBodyMiB > 0 {
		l.limitBody(p.Options.MaxBodyMiB, isOwn)
	}
}

// limitBody rejects a body by its declared length, or sets the limit for the filter. In a split, the lower limit wins.
func (l *ruleList) limitBody(limit int, condition string) {
	l.addf("%s if %s { req.hdr_val(content-length) gt %d }",
		respond(413, fmt.Sprintf("The request body exceeds %d MiB.", limit)), condition, int64(limit)<<20)
	unsized := condition + " !{ req.hdr(content-length) -m found }"
	l.addf(".if feature(LUA)")
	for _, mayHaveBody := range []string{"{ req.hdr(transfer-encoding) -m found }", "{ fc_http_major gt 1 }"} {
		l.addf("http-request set-var(txn.max_body_mib) int(%d) if %s %s !{ var(txn.max_body_mib) -m int lt %[1]d }", limit, unsized, mayHaveBody)
	}
	l.addf(".else")
	l.addf("http-request wait-for-body time 10s at-least 1 if %s", unsized)
	reject := respond(411, "The request body needs a Content-Length.")
	l.addf("%s if %s { req.hdr(transfer-encoding) -m found } || %[2]s { req.body_len gt 0 }", reject, unsized)
	l.addf(".endif")
}

// bodyLimitedBackends returns the names of the backends that get requests with a body limit.
func (c *Config) bodyLimitedBackends() (names []string) {
	for i := range c.Backends {
		if b := &c.Backends[i]; b.Options.HasBodyLimit() && b.TCPPort == 0 {
			names = append(names, backendView{Backend: *b}.SplitPools()...)
		}
	}
	return names
}

// withBodyFilter adds the filter to a rendered file. It is not part of the template, so that custom templates keep enforcing the limit.
func (c *Config) withBodyFilter(file []byte) []byte {
	limited := c.bodyLimitedBackends()
	if len(limited) == 0 {
		return file
	}
	var out bytes.Buffer
	insert := func(lines ...string) {
		out.WriteString(".if feature(LUA)\n    # Added by doproxy for max_body_mib.\n    " + strings.Join(lines, "\n    ") + "\n.endif\n")
	}
	sections, isLoaded := parseSections(file), false
	for line := range bytes.Lines(file) {
		out.Write(line)
		switch words := splitWords(string(line)); {
		case len(words) == 1 && words[0] == "global" && !isLoaded:
			insert("lua-load-per-thread " + c.bodyFilterFile().Path)
			isLoaded = true
		case len(words) > 1 && (words[0] == "backend" || words[0] == "listen") && slices.Contains(limited, words[1]):
			insert(append(implicitFilters(sections, words[1]), "filter lua.doproxy_body_limit",
				"option http-no-delay", // otherwise a filter delays each message of a stream by 200 ms
				`http-error status 400 content-type text/plain lf-string "%[var(txn.too_large,'Bad request.')]\n"`,
				"http-after-response set-status 413 if { var(txn.too_large) -m found }")...)
		}
	}
	return out.Bytes()
}

// implicitFilters declares the filters that a backend uses without a declaration, which HAProxy only allows if it has no other filter.
func implicitFilters(sections []section, backend string) []string {
	var used, declared []string
	for _, s := range sections {
		if s.kind != "defaults" && (s.name != backend || s.kind == "frontend") {
			continue
		}
		for _, words := range s.lines {
			switch {
			case len(words) < 2:
			case words[0] == "filter" && strings.HasPrefix(words[1], "comp"): // newer versions also have comp-req and comp-res
				declared = append(declared, "filter compression")
			case words[0] == "filter":
				declared = append(declared, strings.Join(words, " "))
			case words[0] == "compression":
				used = append(used, "filter compression")
			case words[0] == "use-fcgi-app":
				used = append(used, "filter fcgi-app "+words[1])
			case len(words) > 2 && (words[1] == "cache-use" || words[1] == "cache-store"):
				used = append(used, "filter cache "+words[2])
			}
		}
	}
	slices.Sort(used) // a cache must precede compression
	return slices.DeleteFunc(slices.Compact(used), func(line string) bool { return slices.Contains(declared, line) })
}
