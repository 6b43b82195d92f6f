package config

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"time"
)

// section is one part of a configuration file, such as "backend web".
type section struct {
	kind, name string
	// from is the named defaults section that this one begins with, if it says so.
	from string
	// lines are the section's lines as words, without comments and empty lines.
	lines [][]string
}

// SectionKinds are the words that begin a section (configuration manual, 1 to 4
// and 12). A word that is not here is a keyword of the section that it stands in.
var SectionKinds = []string{
	"global", "defaults", "frontend", "backend", "listen", "peers", "resolvers", "mailers", "userlist", "ring",
	"log-forward", "log-profile", "cache", "program", "http-errors", "fcgi-app", "crt-store", "traces", "acme", "http-hardening",
}

// parseSections reads a configuration file. Lines of the preprocessor (.if and
// its like) are left out: what stands between them counts as being there.
func parseSections(file []byte) []section {
	var out []section
	for line := range bytes.Lines(file) {
		words := splitWords(string(line))
		switch {
		case len(words) == 0 || words[0][0] == '.':
		case slices.Contains(SectionKinds, words[0]):
			s := section{kind: words[0]}
			if len(words) > 1 && words[1] != "from" {
				s.name = words[1]
			}
			if i := slices.Index(words, "from"); i > 0 && i+1 < len(words) {
				s.from = words[i+1]
			}
			out = append(out, s)
		case len(out) > 0:
			last := &out[len(out)-1]
			last.lines = append(last.lines, words)
		}
	}
	return out
}

// splitWords splits a line into words as HAProxy does (configuration manual, 2.2
// "Quoting and escaping"): a backslash protects the next character, quotes protect
// all up to the next of them, and what follows a # is a comment. Variables are
// not replaced.
func splitWords(line string) []string {
	// The words are parts of one buffer, because a file may have tens of thousands.
	var text strings.Builder
	text.Grow(len(line))
	words := make([]string, 0, strings.Count(strings.TrimLeft(line, " "), " ")+1)
	start, quote := 0, byte(0)
	endWord := func() {
		if text.Len() > start {
			words, start = append(words, text.String()[start:]), text.Len()
		}
	}
	for i := 0; i < len(line); i++ {
		c := line[i]
		switch {
		case c == '\\' && quote != '\'' && i+1 < len(line):
			i++
			text.WriteByte(line[i])
		case quote != 0:
			if c == quote {
				quote = 0
			} else {
				text.WriteByte(c)
			}
		case c == '"' || c == '\'':
			quote = c
		case c == '#':
			i = len(line)
		case c == ' ' || c == '\t' || c == '\n' || c == '\r':
			endWord()
		default:
			text.WriteByte(c)
		}
	}
	endWord()
	return words
}

// IsOwnServer says that a server of this name is one of doproxy's; see ServerName.
func IsOwnServer[T string | []byte](name T) bool {
	digits, ok := bytes.CutPrefix([]byte(name), []byte(serverPrefix))
	return ok && len(digits) > 0 && len(bytes.TrimLeft(digits, "0123456789")) == 0
}

// parseDuration reads a time as HAProxy writes it (configuration manual, 2.5
// "Time format"); without a unit it is milliseconds. What is no time is 0.
func parseDuration(s string) time.Duration {
	digits := len(s) - len(strings.TrimLeft(s, "0123456789"))
	n, err := strconv.ParseInt(s[:digits], 10, 64)
	if err != nil {
		return 0
	}
	unit, ok := map[string]time.Duration{
		"": time.Millisecond, "us": time.Microsecond, "ms": time.Millisecond, "s": time.Second,
		"m": time.Minute, "h": time.Hour, "d": 24 * time.Hour,
	}[s[digits:]]
	if !ok || n > int64(365*24*time.Hour/unit) {
		return 0
	}
	return time.Duration(n) * unit
}
