package cli

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestApplyChecksTheSiteOfANewPool(t *testing.T) {
	t.Run("in a terminal", func(t *testing.T) {
		b := newBench(t)
		b.width = 200
		wantSiteCheck(t, b)
	})
	t.Run("in a script, taking requests", func(t *testing.T) {
		b := newBench(t)
		b.fake.newPoolWarnings = []*doproxyv1.PoolWarning{{FromPool: "pools/web", ToPool: "pools/blog"}}
		wantSiteCheck(t, b)
	})
}

func wantSiteCheck(t *testing.T, b *bench) {
	t.Helper()
	site := httptest.NewServer(http.RedirectHandler("https://blog.test/", http.StatusMovedPermanently))
	defer site.Close()
	b.fake.ips = []*doproxyv1.ReservedIp{{Address: "203.0.113.10"}}
	b.dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if address == "203.0.113.10:80" {
			address = site.Listener.Addr().String()
		}
		return dialLocally(ctx, network, address)
	}
	file := filepath.Join(t.TempDir(), "pools.yml")
	const pools = "pools: [{name: blog, desired: 1, backend: {hosts: [blog.test]},\n" +
		"  template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}}]"
	if err := os.WriteFile(file, []byte(pools), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, isNew := range []bool{true, false} {
		got := b.run("apply", "-f", file)
		if strings.Contains(got.err, "redirects to HTTPS") != isNew {
			t.Errorf("got:\n%s%s\nwant a warning of the redirect: %t", got.out, got.err, isNew)
		}
	}
}
