// Package userdata gives user data a form in which it reaches cloud-init as it was written.
//
// DigitalOcean encodes user data as UTF-8 twice. That garbles every character outside ASCII, and often yields a control character, for
// which cloud-init drops a whole configuration.
package userdata

import (
	"encoding/base64"
	"slices"
	"strings"
	"unicode/utf8"
)

// MaxSize is DigitalOcean's limit in bytes (API v2, POST /v2/droplets, "user_data").
const MaxSize = 64 << 10

// formats are the beginnings by which cloud-init finds the type of a text/plain part.
var formats = []string{"#!", "#cloud-config", "#cloud-boothook", "#include", "#part-handler", "## template: jinja"}

// Encode returns an ASCII form of user data that means the same to cloud-init. If there is none, it returns the text and false.
func Encode(text string) (encoded string, ok bool) {
	if line, _ := FindNonASCII(text); line == 0 {
		return text, true
	}

	start := strings.ToLower(strings.TrimSpace(text))
	isForCloudInit := slices.ContainsFunc(formats, func(format string) bool { return strings.HasPrefix(start, format) })
	if !isForCloudInit { // another program reads it, or it is a MIME message, which cloud-init does not look for in a part
		return text, false
	}

	// gzip would fit more, but cloud-init itself garbles these characters in a compressed part.
	encoded = Message("text/plain; charset=utf-8", text)
	if len(encoded) > MaxSize {
		return text, false
	}
	return encoded, true
}

// FindNonASCII returns the first character outside ASCII and the number of its line, or zeros.
func FindNonASCII(text string) (line int, character rune) {
	for i, r := range text {
		if r >= utf8.RuneSelf {
			return 1 + strings.Count(text[:i], "\n"), r
		}
	}
	return 0, 0
}

// Message returns a MIME message that carries data as base64.
func Message(contentType, data string) string {
	const lineLength = 76 // RFC 2045, 6.8

	var b strings.Builder
	b.WriteString("Content-Type: " + contentType + "\nMIME-Version: 1.0\nContent-Transfer-Encoding: base64\n\n")
	for line := range slices.Chunk(base64.StdEncoding.AppendEncode(nil, []byte(data)), lineLength) {
		b.Write(line)
		b.WriteByte('\n')
	}
	return b.String()
}
