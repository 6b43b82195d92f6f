package etcdhost

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/remote/provision"
)

func TestNewMemberKeepsOnlyThePeersQuota(t *testing.T) {
	h := Host{Remote: &provision.Remote{Name: "shop-lb-4"}, Private: netip.MustParseAddr("10.0.0.4")}
	const quota = "ETCD_QUOTA_BACKEND_BYTES=1073741824"

	got := string(h.environment(Bootstrap{PeerEnv: []byte("ETCD_NAME=shop-lb-1\n" + quota)}))
	if !strings.HasSuffix(got, "\n"+quota+"\n") || strings.Contains(got, "shop-lb-1") {
		t.Errorf("got %s\nwant the line %s, and nothing else of the peer", got, quota)
	}
}
