package outbound

import (
	"context"
	"errors"
	"net"
	"slices"
	"testing"
)

func TestPreferIPv4(t *testing.T) {
	for hasIPv4, want := range map[bool][]string{true: {"tcp4"}, false: {"tcp4", "tcp"}} {
		var got []string
		_, err := PreferIPv4(func(_ context.Context, network, _ string) (net.Conn, error) {
			got = append(got, network)
			if network == "tcp4" && !hasIPv4 {
				return nil, errors.New("no suitable address")
			}
			return &net.TCPConn{}, nil
		})(t.Context(), "tcp", "ntfy.test:443")
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("with IPv4 %t: got %q and %v, want %q", hasIPv4, got, err, want)
		}
	}
}
