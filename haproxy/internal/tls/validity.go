package tls

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"time"
)

// Validity is the time in which a certificate counts.
type Validity struct {
	Begins time.Time `json:"begins"`
	Ends   time.Time `json:"ends"`
}

// maxNotice is the longest time before a certificate expires at which operators are warned.
const maxNotice = 6 * 7 * 24 * time.Hour

// Notice returns how long before its end a certificate should have been renewed: a fifth of its life. Automatic renewal begins
// earlier, at a third.
func (v Validity) Notice() time.Duration { return min(v.Ends.Sub(v.Begins)/5, maxNotice) }

// IsEnding reports whether a certificate should have been renewed by now.
func (v Validity) IsEnding(now time.Time) bool { return !now.Before(v.Ends.Add(-v.Notice())) }

// FirstEnd returns the validity of that certificate in a PEM file which ends first; false if there is none.
func FirstEnd(text []byte) (first Validity, ok bool) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err == nil && (!ok || c.NotAfter.Before(first.Ends)) {
			first, ok = Validity{c.NotBefore.UTC(), c.NotAfter.UTC()}, true
		}
	}
	return first, ok
}

// Validities returns when the certificates in files end, and in the files of directories. An agent that may not read them asks at the
// socket; see checker. What cannot be read is left out.
func Validities(checkSocket string, files ...string) map[string]Validity {
	return Checker{checkSocket}.validities(files)
}

func (c Checker) validities(files []string) map[string]Validity {
	found, denied := readValidities(files)
	if len(denied) > 0 && c.Socket != "" {
		if answer, err := c.ask(context.Background(), stampTimeout, checkRequest{Ends: denied}); err == nil {
			maps.Copy(found, answer.Ends)
		}
	}
	return found
}

// readValidities reads files, and those in directories. denied are those that this process may not read.
func readValidities(files []string) (found map[string]Validity, denied []string) {
	found = map[string]Validity{}
	read := func(path string) {
		text, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrPermission) {
			denied = append(denied, path)
		}
		if v, ok := FirstEnd(text); ok {
			found[path] = v
		}
	}
	for _, path := range files {
		entries, err := os.ReadDir(path)
		switch {
		case errors.Is(err, fs.ErrPermission):
			denied = append(denied, path)
		case err != nil: // it is a file
			read(path)
		}
		for _, e := range entries {
			read(filepath.Join(path, e.Name()))
		}
	}
	return found, denied
}

// RejectExpired returns an error if HAProxy would lose a valid certificate to one in the same file that has expired.
func (f *Watcher) RejectExpired(ctx context.Context, stamps map[string]FileStamp) error {
	var changed []string
	for path, stamp := range stamps {
		if f.Stamps[path] != stamp {
			changed = append(changed, path)
		}
	}
	if len(changed) == 0 {
		return nil
	}
	now := f.host.Now()
	for path, v := range f.host.Checker.validities(changed) {
		if now.Before(v.Ends) {
			continue
		}
		loaded, err := f.host.Client.CertificateEnd(ctx, path)
		if err == nil && now.Before(loaded) {
			return fmt.Errorf("the certificate in %s expired on %s; HAProxy keeps the previous one, which is valid until %s: install a "+
				"valid certificate", path, v.Ends.Format(time.DateOnly), loaded.Format(time.DateOnly))
		}
	}
	return nil
}
