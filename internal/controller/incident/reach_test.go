package incident

import (
	"errors"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/model/storeaccess"
	"github.com/doproxy/doproxy/internal/remote/peer"
	"github.com/doproxy/doproxy/inventory"
)

func TestPageKeepsTheFixOfAnAccessError(t *testing.T) {
	const want = "renew etcd.cert_file"
	st := inventory.NewState()
	st.Err = &storeaccess.Error{Err: errors.New("expired certificate"), Fix: want}
	for _, name := range []string{"lb-1", "lb-2"} {
		st.Members.Set(name, &inventory.Member{Name: name, PeerAddress: name + ":7478"})
	}

	alone := newReach(st, []peer.Result[peerStatus]{{Node: "lb-1"}})
	if got := alone.explain(inventory.Condition{Fix: want}).Fix; got != want {
		t.Errorf("got the fix %q, want %q", got, want)
	}
}

func TestPageOfLaunchedEtcdNamesLaunch(t *testing.T) {
	st := inventory.NewState()
	st.Err = inventory.ErrUnavailable
	for _, name := range []string{"lb-1", "lb-2", "lb-3"} {
		st.Members.Set(name, &inventory.Member{Name: name, PeerAddress: name + ":7478", LaunchedAs: "shop"})
	}

	got := newReach(st, []peer.Result[peerStatus]{{Node: "lb-1"}}).explain(inventory.Condition{}).Fix
	if want := "`doproxy launch --name shop`"; !strings.Contains(got, want) {
		t.Errorf("got the fix %q, want %q in it", got, want)
	}
}
