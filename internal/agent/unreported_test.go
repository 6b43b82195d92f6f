package agent

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

func TestNodesKeepTrafficAfterReadOnlyStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st := inventory.NewState()
		st.Members.Set("awaited", &inventory.Member{})
		st.Members.Set("dead", &inventory.Member{Silent: time.Now()})
		st.Members.Set("failed", &inventory.Member{})
		st.Nodes.Set("failed", &inventory.Node{HAProxy: "failed"})

		a := &agent{}
		expect := func(when string, err error, want ...string) {
			a.readOnly.observe(st, err)
			if got := a.unreported().ServingNodes(st); !slices.Equal(got, want) {
				t.Errorf("%s: got %v, want %v", when, got, want)
			}
			time.Sleep(readOnlyGrace / 2)
		}
		expect("the store elects a leader", inventory.ErrUnavailable)
		expect("it is full", inventory.ErrRejected, "awaited")
		st.Members.Set("awaited", &inventory.Member{Silent: time.Now()})
		expect("it accepts writes again", nil, "awaited")
		expect("the node has not returned", nil)
		expect("the store is full again", inventory.ErrRejected)
	})
}
