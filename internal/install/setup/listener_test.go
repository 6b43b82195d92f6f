package setup

import "testing"

func TestOnlyAPublicBindIsWidened(t *testing.T) {
	if got, want := widenPublicBind([]byte("  bind 203.0.113.7:80\n  mode http\n")), "  bind *:80\n  mode http\n"; string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, want := range []string{
		"bind 10.0.0.1:80\n", "bind 127.0.0.1:80\n", "bind 203.0.113.7:8080\n", "bind 203.0.113.7:80 accept-proxy\n",
		"bind 203.0.113.7:80\nbind 10.0.0.1:80\n",
	} {
		if got := widenPublicBind([]byte(want)); string(got) != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
