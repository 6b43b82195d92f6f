package driver

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestAddedPasswordsAreNotWorldReadable(t *testing.T) {
	for _, c := range []struct {
		content      string
		before, want os.FileMode
	}{
		{"userlist ops\n", 0o644, 0o600},
		{"userlist ops\n", 0o640, 0o640},
		{"acl match_header_1 req.fhdr(x-hook-token) -m str -- a\n", 0o644, 0o600},
		{"acl match_header_1 req.fhdr(accept) -m str -- a\n", 0o644, 0o644},
		{"global\n", 0o644, 0o644},
		{"global\n", 0o600, 0o600},
	} {
		path := filepath.Join(t.TempDir(), "haproxy.cfg")
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chmod(path, c.before), writeConfig(path, []byte(c.content))); err != nil {
			t.Fatal(err)
		}
		stat, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if stat.Mode() != c.want {
			t.Errorf("%q over a file with mode %v: got %v, want %v", c.content, c.before, stat.Mode(), c.want)
		}
	}
}
