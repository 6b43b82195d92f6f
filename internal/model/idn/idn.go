// Package idn converts international domain names to the ASCII form that DNS, HTTP and certificates use (RFC 5891).
package idn

import (
	"regexp"
	"strings"
	"unicode"

	"golang.org/x/net/idna"
)

// hostPattern splits a text into its scheme and user, its host, and the rest. It matches every text.
var hostPattern = regexp.MustCompile(`(?s)^((?:[a-zA-Z][a-zA-Z0-9+.-]*://)?(?:[^/?#]*@)?)([^:/?#]*)(.*)$`)

// ToASCII converts the host in a name, a wildcard, a host with a port, a URL or an email address. It leaves the rest as it is. A text
// whose host has no ASCII form is returned unchanged, so that its validation can quote it.
func ToASCII(text string) string {
	if isASCII(text) {
		return text
	}
	parts := hostPattern.FindStringSubmatch(text)
	before, host, after := parts[1], parts[2], parts[3]

	labels := strings.Split(host, ".")
	for i, label := range labels {
		if isASCII(label) { // package idna would reject a wildcard or an underscore
			continue
		}
		if strings.ContainsFunc(label, isForbidden) {
			return text
		}
		ascii, err := idna.Lookup.ToASCII(label)
		if err != nil || ascii == "" {
			return text
		}
		labels[i] = ascii
	}
	return before + strings.Join(labels, ".") + after
}

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII })
}

// isForbidden reports whether a character is invalid UTF-8, or punctuation beyond ASCII, such as a word processor's quotes and dashes.
// Package idna encodes it, though no name may have it but for the few characters that RFC 5892 lists.
func isForbidden(r rune) bool {
	isPunctuation := r > unicode.MaxASCII && unicode.IsPunct(r)
	return r == unicode.ReplacementChar || isPunctuation && !strings.ContainsRune("·׳״・", r)
}
