package etcd

import (
	"errors"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/doproxy/doproxy/inventory"
)

// TestProgressBehindEvents: the watch asked for progress at revision 28, and has since delivered the events of 30.
//
//test:race
func TestProgressBehindEvents(t *testing.T) {
	for name, c := range map[string]struct {
		progress int64
		want     error
	}{
		"events overtook the response": {29, nil},
		"the store was restored":       {27, inventory.ErrCompacted},
	} {
		w := &watch{probedAt: 28, at: 30}
		delivered, err := w.deliver(clientv3.WatchResponse{Header: &etcdserverpb.ResponseHeader{Revision: c.progress}})

		if !errors.Is(err, c.want) {
			t.Errorf("%s: got error %v, want %v", name, err, c.want)
		}
		if delivered {
			t.Errorf("%s: got a batch, want none", name)
		}
	}
}
