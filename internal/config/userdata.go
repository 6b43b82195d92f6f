package config

import (
	"bytes"
	"compress/gzip"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/doproxy/doproxy/internal/model/userdata"
)

const (
	maxUserData = userdata.MaxSize
	// maxUnpacked bounds what compressed user data may unpack to.
	maxUnpacked = 16 << 20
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
	_, arrivesIntact := userdata.Encode(data)
	firstLine, _, _ := strings.Cut(data, "\n")
	switch {
	case strings.HasPrefix(data, "\ufeff"):
		r.warnf(key, "%sbegins with a byte order mark, so cloud-init ignores it: save it as UTF-8 without a BOM", subject)
	case strings.HasPrefix(data, "#!") && strings.HasSuffix(firstLine, "\r"):
		r.warnf(key, "%sis a script with Windows line breaks (CRLF), which Linux cannot run: convert them to LF", subject)
	case strings.HasPrefix(data, "H4sI"):
		r.warnf(key, "%sis base64-encoded gzip, which cloud-init ignores on DigitalOcean: use the gzip file itself (user_data_file), or "+
			"tag the value with !!binary", subject)
	case !arrivesIntact:
		r.warnOfNonASCII(key, subject, data)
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
		r.warnOfNonASCII(key, subject, string(text))
		return userdata.Message("application/gzip", packed)
	}
	return ""
}

// warnOfNonASCII names the first character of user data that will not arrive as it was written.
func (r *resolver) warnOfNonASCII(key, subject, text string) {
	if line, character := userdata.FindNonASCII(text); line > 0 {
		r.warnf(key, "%shas %#U in line %d, which reaches the droplet garbled, so cloud-init may ignore all of it: use only ASCII, or "+
			"a script or #cloud-config of at most 47 KiB", subject, character, line)
	}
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
