package dosim_test

import (
	"net"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/digitalocean/godo"
	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// idleListener accepts no connection.
type idleListener chan struct{}

func (l idleListener) Accept() (net.Conn, error) {
	<-l
	return nil, net.ErrClosed
}

func (l idleListener) Close() error {
	select {
	case <-l:
	default:
		close(l)
	}
	return nil
}

func (idleListener) Addr() net.Addr { return &net.TCPAddr{} }

// hiddenMoves moves an address back and forth in simulated time, and returns the moves after which a get responded with 404.
func hiddenMoves(t *testing.T, seed uint64) (hidden []int) {
	synctest.Test(t, func(t *testing.T) {
		sim, err := dosim.New(dosim.Options{Seed: seed, Listen: func(string) (net.Listener, error) { return make(idleListener), nil }})
		if err != nil {
			t.Fatal(err)
		}
		defer sim.Close()
		w := &world{t: t, sim: sim, url: "http://digitalocean"}
		w.api = w.client(&http.Client{Transport: bearer{dosim.DefaultToken, &dosim.Transport{Sim: sim, Host: "digitalocean"}}})
		droplets := []int{w.create("lb-1").ID, w.create("lb-2").ID}
		time.Sleep(time.Second)
		ip, _, err := w.api.ReservedIPs.Create(t.Context(), &godo.ReservedIPCreateRequest{DropletID: droplets[1]})
		if err != nil {
			t.Fatal(err)
		}

		for move := range 12 {
			time.Sleep(time.Minute)
			if isHiddenAfterMove(w, ip.IP, droplets[1-move%2], droplets[move%2]) {
				hidden = append(hidden, move)
			}
		}
	})
	return hidden
}

func isHiddenAfterMove(w *world, address string, from, to int) bool {
	ctx := w.t.Context()
	wantListed := func(want int) {
		if all, _, err := w.api.ReservedIPs.List(ctx, nil); err != nil || all[0].Droplet.ID != want {
			w.t.Errorf("the list: got %v, %v, want droplet %d", all, err, want)
		}
	}
	wantShown := func(want int) {
		if ip, _, err := w.api.ReservedIPs.Get(ctx, address); err != nil || ip.Droplet.ID != want {
			w.t.Errorf("a get: got %v, %v, want droplet %d", ip, err, want)
		}
	}
	if _, _, err := w.api.ReservedIPActions.Assign(ctx, address, to); err != nil {
		w.t.Fatal(err)
	}
	if got := w.sim.Holder(address); got != to {
		w.t.Errorf("got the true holder %d, want %d", got, to)
	}
	wantListed(from)
	wantShown(from)

	time.Sleep(dosim.DefaultAssignLag)
	wantListed(to)
	_, response, _ := w.api.ReservedIPs.Get(ctx, address)

	time.Sleep(dosim.DefaultNotFoundFor)
	wantShown(to)
	return response.StatusCode == http.StatusNotFound
}

func TestReservedIPsLagByDefault(t *testing.T) {
	hidden := hiddenMoves(t, 0)
	if len(hidden) == 0 || len(hidden) == 12 {
		t.Errorf("got 404 after the moves %v, want it after some", hidden)
	}
	if diff := cmp.Diff(hidden, hiddenMoves(t, 0)); diff != "" {
		t.Errorf("the same seed (-first +second):\n%s", diff)
	}
	if slices.Equal(hidden, hiddenMoves(t, 1)) {
		t.Errorf("got the moves %v with another seed too", hidden)
	}
}
