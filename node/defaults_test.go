package node

import (
	"testing"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

// configOfOldCluster returns the configuration of a cluster whose meta record names no defaults.
func configOfOldCluster(https *inventory.HTTPS) (cfg haproxy.Config) {
	state := inventory.NewState()
	state.Meta = &inventory.Meta{UID: "old", Schema: 1}
	state.Settings = &inventory.Settings{Ingress: inventory.Ingress{HTTPS: https}}

	entranceOf(state).set(&cfg)
	return cfg
}

func TestOldClusterGetsModernCiphers(t *testing.T) {
	for ciphers, want := range map[string]bool{"": true, "modern": true, "compatible": false} {
		if got := configOfOldCluster(&inventory.HTTPS{Ciphers: ciphers}).ModernCiphers; got != want {
			t.Errorf("ciphers %q: got modern ciphers %t, want %t", ciphers, got, want)
		}
	}
}

func TestOldClusterAbortsOnClose(t *testing.T) {
	if !configOfOldCluster(nil).AbortsOnClose {
		t.Error("got abort_on_close false, want true")
	}
}
