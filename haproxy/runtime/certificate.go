package runtime

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// CertificateEnd returns when the certificate ends that HAProxy has loaded from a file.
func (c *Client) CertificateEnd(ctx context.Context, file string) (time.Time, error) {
	command := "show ssl cert " + file
	answers, err := c.Ask(ctx, command)
	if err != nil {
		return time.Time{}, err
	}
	for line := range strings.Lines(answers[0]) {
		if text, ok := strings.CutPrefix(strings.TrimSpace(line), "notAfter: "); ok {
			return time.Parse(certificateTime, text)
		}
	}
	return time.Time{}, &CommandError{Command: command, Answer: fmt.Sprintf("%.200s", answers[0])}
}

// maxPayload is the longest command that HAProxy 2.6 takes (tune.bufsize, less what it reserves). It closes the connection over a longer
// one.
const maxPayload = 15 << 10

// ErrTooLong means that HAProxy does not take so much in one command.
var ErrTooLong = errors.New("the certificate and its key are too large for HAProxy's runtime API")

// CertificateList returns the certificates of a list that HAProxy has read with its configuration: the names that each is for, as one
// text, by file. isThere is false if it has no such list.
func (c *Client) CertificateList(ctx context.Context, list string) (entries map[string]string, isThere bool, err error) {
	answers, err := c.Ask(ctx, "show ssl crt-list "+list)
	if err != nil {
		return nil, false, err
	}
	entries = map[string]string{}
	for line := range strings.Lines(answers[0]) {
		file, names, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch {
		case file == "#":
			isThere = isThere || names == list
		case file != "":
			entries[file] = strings.TrimSpace(entries[file] + " " + names) // a file can have several entries
		}
	}
	return entries, isThere, nil
}

// LoadedCertificate is what HAProxy says of a certificate that it has.
type LoadedCertificate struct {
	Fingerprint string   // its SHA-1, in upper case hexadecimal digits
	Names       []string // that it is for
	Ends        time.Time
	Begins      time.Time
	IsRSA       bool // whether it has an RSA key
}

// Certificates returns the certificates that HAProxy has, by the files from which it has them.
func (c *Client) Certificates(ctx context.Context) (map[string]LoadedCertificate, error) {
	list, err := c.Ask(ctx, "show ssl cert")
	if err != nil {
		return nil, err
	}
	var files, commands []string
	for line := range strings.Lines(list[0]) {
		if file := strings.TrimSpace(line); strings.HasPrefix(file, "/") {
			files, commands = append(files, file), append(commands, "show ssl cert "+file)
		}
	}
	answers, err := c.Ask(ctx, commands...)
	if err != nil {
		return nil, err
	}
	all := make(map[string]LoadedCertificate, len(files))
	for i, file := range files {
		all[file] = parseCertificate(answers[i])
	}
	return all, nil
}

func parseCertificate(answer string) (c LoadedCertificate) {
	commonName := ""
	for line := range strings.Lines(answer) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		switch key {
		case "notBefore":
			c.Begins, _ = time.Parse(certificateTime, value)
		case "notAfter":
			c.Ends, _ = time.Parse(certificateTime, value)
		case "Algorithm":
			c.IsRSA = strings.HasPrefix(value, "RSA")
		case "SHA1 FingerPrint":
			c.Fingerprint = value
		case "Subject Alternative Name":
			for name := range strings.SplitSeq(value, ", ") {
				if host, isHost := strings.CutPrefix(name, "DNS:"); isHost {
					c.Names = append(c.Names, strings.ToLower(host))
				}
			}
		case "Subject":
			_, commonName, _ = strings.Cut(value, "/CN=")
		}
	}
	if c.Names == nil && commonName != "" {
		commonName, _, _ = strings.Cut(commonName, "/")
		c.Names = []string{strings.ToLower(commonName)}
	}
	return c
}

// certificateTime is how OpenSSL writes a time: the day has a space in front.
const certificateTime = "Jan _2 15:04:05 2006 MST"

// SetCertificate gives HAProxy the content of a certificate's file, whether it has read one or not. content is PEM without empty lines. A
// *CommandError says that HAProxy refused it, and goes on with what it had.
func (c *Client) SetCertificate(ctx context.Context, file, content string, isNew bool) error {
	if isNew {
		// That it has such a file already is no matter.
		if _, err := c.Ask(ctx, "new ssl cert "+file); err != nil {
			return err
		}
	}
	set := func() error { return c.command(ctx, "set ssl cert "+file, content, "for certificate "+file+"!") }
	err := set()
	if other := unfinished(err); other != "" {
		if _, err := c.Ask(ctx, "abort ssl cert "+other); err != nil {
			return err
		}
		err = set()
	}
	if err == nil {
		err = c.command(ctx, "commit ssl cert "+file, "", "Success!")
	}
	if refusal := new(CommandError); errors.As(err, &refusal) {
		end := []string{"abort ssl cert " + file}
		if isNew {
			end = append(end, "del ssl cert "+file)
		}
		if _, failed := c.Ask(ctx, end...); failed != nil {
			return failed
		}
	}
	return err
}

// unfinished returns the file of a change that a client began which ended in the middle, if that is why HAProxy has not begun another one.
// Version 2.6 has changed that file then.
func unfinished(err error) (file string) {
	refusal := new(CommandError)
	if !errors.As(err, &refusal) {
		return ""
	}
	if _, file, isOther := strings.Cut(refusal.Answer, "Transaction updated for certificate "); isOther {
		return strings.TrimSuffix(file, "!")
	}
	_, rest, _ := strings.Cut(refusal.Answer, "ongoing transaction is about '")
	file, _, _ = strings.Cut(rest, "'")
	return file
}

// ListCertificate has HAProxy show the certificate of a file to clients of a name.
func (c *Client) ListCertificate(ctx context.Context, list, file, name string) error {
	return c.command(ctx, "add ssl crt-list "+list, file+" "+name+"\n", "Success!")
}

// RelistCertificate replaces the SNI filters of a listed certificate. It adds the new entry first, so that no handshake finds none.
func (c *Client) RelistCertificate(ctx context.Context, list, file, filters string) error {
	if err := c.ListCertificate(ctx, list, file, filters); err != nil {
		return err
	}
	return c.removeOlderEntries(ctx, list, file)
}

// removeOlderEntries removes all but the newest entry of a file from a list.
func (c *Client) removeOlderEntries(ctx context.Context, list, file string) error {
	answers, err := c.Ask(ctx, "show ssl crt-list -n "+list)
	if err != nil {
		return err
	}
	var entries []string // as FILE:LINE, oldest first
	for word := range strings.FieldsSeq(answers[0]) {
		if strings.HasPrefix(word, file+":") {
			entries = append(entries, word)
		}
	}

	for ; len(entries) > 1; entries = entries[1:] {
		if err := c.command(ctx, "del ssl crt-list "+list+" "+entries[0], "", "deleted in crtlist"); err != nil {
			return err
		}
	}
	return nil
}

// RemoveCertificate has HAProxy forget a certificate of a list.
func (c *Client) RemoveCertificate(ctx context.Context, list, file string) error {
	commands := []string{"del ssl crt-list " + list + " " + file, "del ssl cert " + file}
	answers, err := c.Ask(ctx, commands...)
	if err != nil || !strings.Contains(answers[0], "in several entries") {
		return err
	}

	// RelistCertificate was interrupted.
	if err := c.removeOlderEntries(ctx, list, file); err != nil {
		return err
	}
	_, err = c.Ask(ctx, commands...)
	return err
}

// command sends a command with a payload, which ends with a newline or is empty, and wants an answer that has the text.
func (c *Client) command(ctx context.Context, command, payload, success string) error {
	line := command
	if payload != "" {
		line += " <<\n" + payload // and the empty line that ends it
	}
	if len(line) > maxPayload {
		return ErrTooLong
	}
	var answer string
	err := c.withSession(ctx, func(ctx context.Context, s *session) error {
		return s.exchange(ctx, []string{line}, func(_ int, text []byte) { answer = string(text) })
	})
	if err != nil || strings.Contains(answer, success) {
		return err
	}
	// HAProxy asks for each line of a payload with "+ ".
	return &CommandError{Command: command, Answer: strings.TrimSpace(strings.TrimLeft(answer, "+ "))}
}
