package applycmd

import (
	"io"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/cli/session"
)

func TestOnlyASecretOfOneLineLosesItsNewline(t *testing.T) {
	for input, want := range map[string]string{
		"a": "a", "a\n": "a", "a\r\n": "a", "a\nb": "a\nb", "a\nb\n": "a\nb\n", "a\r\nb\r\n": "a\r\nb\r\n",
	} {
		s := &session.Session{CLI: &session.CLI{}}
		s.In = strings.NewReader(input)
		s.Options.Interactive = func(io.Reader) bool { return false }
		if got, err := readSecretValues(s, []string{"KEY"}); got["KEY"] != want {
			t.Errorf("%q: got %q and %v, want %q", input, got["KEY"], err, want)
		}
	}
}
