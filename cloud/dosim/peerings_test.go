package dosim_test

import (
	"net/netip"
	"testing"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
)

func (w *world) vpcOf(view dosim.DropletView) string {
	w.t.Helper()
	d, _, err := w.api.Droplets.Get(w.t.Context(), view.ID)
	w.must(err)
	return d.VPCUUID
}

func (w *world) peer(a, b dosim.DropletView) error {
	w.t.Helper()
	request := &godo.VPCPeeringCreateRequestByVPCID{Name: a.Name + "-" + b.Name, VPCID: w.vpcOf(b)}
	_, _, err := w.api.VPCs.CreateVPCPeeringByVPCID(w.t.Context(), w.vpcOf(a), request)
	return err
}

func TestVPCsAreIsolatedUnlessPeered(t *testing.T) {
	w := start(t, dosim.Options{})
	lb, far, farther := w.servingIn("nyc3", "lb"), w.servingIn("fra1", "far"), w.servingIn("ams3", "farther")
	reaches := func(address string) {
		t.Helper()
		_, _, err := w.ask("GET", address, "/", nil)
		w.must(err)
	}
	misses := func(address string) {
		t.Helper()
		if !w.timesOut(address) {
			t.Errorf("%s: got a connection, want a timeout", address)
		}
	}

	w.must(w.admin.Host(t.Context(), lb.ID, netip.MustParseAddr(lb.Address)))
	reaches(w.servingIn("nyc3", "near").Address)
	reaches(far.Public)
	misses(far.Address)

	w.must(w.peer(lb, far))
	w.must(w.peer(far, farther))
	refused(t, w.peer(far, lb), 422, "already peered")
	reaches(far.Address)
	misses(farther.Address)

	_, listed, err := w.api.VPCs.ListVPCPeeringsByVPCID(t.Context(), w.vpcOf(lb), nil)
	w.must(err)
	if got := listed.Meta.Total; got != 1 {
		t.Errorf("got %d peerings, want 1", got)
	}
}
