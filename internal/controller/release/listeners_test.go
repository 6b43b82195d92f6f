package release

import (
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/container/unit"
)

func TestDescribeListeners(t *testing.T) {
	for _, test := range []struct {
		sockets []unit.Socket
		want    string
	}{
		{nil, ""},
		{[]unit.Socket{"", "7F:1", "\x1b[2J"}, ""},
		{[]unit.Socket{"0100007F:0BB8", "020000C0:0BB8"}, ""},
		{[]unit.Socket{"00000000:1F90", "00000000000000000000000000000000:0BB8"}, ""},
		{[]unit.Socket{"00000000:1F90", "00000000:1F90", "0100007F:240D"}, "the container listens on 0.0.0.0:8080, not on port 3000"},
		{[]unit.Socket{"00000000:1F90", "0100007F:0BB8"}, "the container listens on 0.0.0.0:8080, and has port 3000 only on 127.0.0.1"},
		{[]unit.Socket{"00000000000000000000000001000000:0BB8"}, "the container listens only on [::1]:3000"},
		{[]unit.Socket{"0000000000000000FFFF00000100007F:1F90"}, "the container listens only on 127.0.0.1:8080, not on port 3000"},
	} {
		if got, _, _ := strings.Cut(describeListeners(test.sockets, 3000), ";"); got != test.want {
			t.Errorf("%q: got %q, want %q", test.sockets, got, test.want)
		}
	}
}

// Caddy serves its sites on all addresses, and its admin API on loopback.
func TestReachablePortIsAdvisedBeforeOneOnLoopback(t *testing.T) {
	got := describeListeners([]unit.Socket{"0100007F:07E3", "00000000:0050"}, 2019)
	want := "the container listens on 0.0.0.0:80, and has port 2019 only on 127.0.0.1; change template.container.port, " +
		"or, if port 2019 is meant to be public, make the application listen on 0.0.0.0:2019"
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
