package config

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"io"
	"strings"
	"unicode/utf8"
)

const (
	// maxUserData is DigitalOcean's limit in bytes (API v2, POST /v2/droplets,
	// "user_data"), which must be plain text.
	maxUserData = 64 << 10
	// maxUnpacked bounds what compressed user data may unpack to.
	maxUnpacked = 16 << 20
	// gzipPart is the head of a MIME message that cloud-init unpacks
	// (cloudinit/user_data.py): it carries gzip as text.
	gzipPart = "Content-Type: application/gzip\nMIME-Version: 1.0\nContent-Transfer-Encoding: base64\n\n"
)

// userData checks the user data that stands in the file or in the one that it
// names, and gives it the form that DigitalOcean takes: plain text. gzip, which
// cloud-init unpacks, is unpacked here, or carried as a MIME message if it is too
// long for that. subject stands before what is wrong: the file, or nothing.
func (r *resolver) userData(key, subject, data string) string {
	if strings.HasPrefix(data, "\x1f\x8b") {
		data = r.unpacked(key, subject, data)
	}
	if at := notPlain(data); at >= 0 {
		r.addf(key, "%sis not text (byte 0x%02x at offset %d): use plain text, or compress it with gzip for cloud-init to unpack", subject,
			data[at], at)
		return ""
	}
	if len(data) > maxUserData {
		r.addf(key, "%sis %d bytes long: DigitalOcean accepts at most %d; compress it with gzip", subject, len(data), maxUserData)
		return ""
	}
	firstLine, _, _ := strings.Cut(data, "\n")
	switch {
	case strings.HasPrefix(data, "\ufeff"):
		r.warnf(key, "%sbegins with a byte order mark, so cloud-init ignores it: save it as UTF-8 without a BOM", subject)
	case strings.HasPrefix(data, "#!") && strings.HasSuffix(firstLine, "\r"):
		r.warnf(key, "%sis a script with Windows line breaks (CRLF), which Linux cannot run: convert them to LF", subject)
	case strings.HasPrefix(data, "H4sI"):
		r.warnf(key, "%sis base64-encoded gzip, which cloud-init ignores on DigitalOcean: use the gzip file itself (user_data_file), or "+
			"tag the value with !!binary", subject)
	}
	return data
}

// DecodeUserData returns what a file holds in the form that DigitalOcean takes, as the
// agent's configuration does. The error begins with the file's name.
func DecodeUserData(file string, data []byte) (string, error) {
	r := &resolver{problems: newProblems(file)}
	text := r.userData("", "", string(data))
	return text, r.err()
}

// userDataFile is userData of a file that the key names.
func (r *resolver) userDataFile(key, name string) string {
	data, ok := r.contents(key, name)
	if !ok {
		return ""
	}
	return r.userData(key, show(r.path(name))+" ", string(data))
}

// unpacked is the text in gzip, or a message that carries the gzip if the text is
// longer than DigitalOcean takes.
func (r *resolver) unpacked(key, subject, packed string) string {
	var text []byte
	reader, err := gzip.NewReader(strings.NewReader(packed))
	if err == nil {
		text, err = io.ReadAll(io.LimitReader(reader, maxUnpacked+1))
	}
	switch {
	case err != nil:
		r.addf(key, "%sis corrupt gzip data (%v): compress it again", subject, err)
	case len(text) > maxUnpacked:
		r.addf(key, "%sunpacks to more than %d bytes: make it shorter", subject, maxUnpacked)
	case notPlain(string(text)) >= 0:
		r.addf(key, "%sunpacks to binary data: cloud-init requires text", subject)
	case len(text) <= maxUserData:
		return string(text)
	case bytes.Contains(bytes.ToLower(text[:4096]), []byte("mime-version:")):
		// cloud-init does not look for parts in a part.
		r.addf(key, "%sunpacks to a MIME message of %d bytes: DigitalOcean accepts at most %d; compress its parts instead", subject, len(text),
			maxUserData)
	default:
		return gzipPart + lines(base64.StdEncoding.EncodeToString([]byte(packed)))
	}
	return ""
}

// lines breaks base64 as MIME asks for (RFC 2045, 6.8).
func lines(text string) string {
	var b strings.Builder
	for len(text) > 76 {
		b.WriteString(text[:76] + "\n")
		text = text[76:]
	}
	return b.String() + text + "\n"
}

// notPlain is the index of the first byte that is not of text, or -1.
func notPlain(data string) int {
	for i, r := range data {
		if r == 0 {
			return i
		}
		if r == utf8.RuneError {
			if _, size := utf8.DecodeRuneInString(data[i:]); size <= 1 {
				return i
			}
		}
	}
	return -1
}
