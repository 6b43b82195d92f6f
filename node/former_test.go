package node

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

// The former configuration stays while doproxy's health check would take away droplets
// that serve. Those that take no connection are down in either.
func TestFormerStaysWhileDropletsWouldFail(t *testing.T) {
	apps := map[string]int{} // status by address, 0: closed
	port := 0
	for _, address := range []string{"127.0.0.1", "127.0.0.2", "127.0.0.3"} {
		l, err := net.Listen("tcp", address+":"+strconv.Itoa(port))
		if err != nil {
			t.Fatal(err)
		}
		port = l.Addr().(*net.TCPAddr).Port
		srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if apps[address] == 0 {
				panic(http.ErrAbortHandler)
			}
			w.WriteHeader(apps[address])
		})}
		go func() { _ = srv.Serve(l) }()
		t.Cleanup(func() { srv.Close() })
	}
	f := &Former{droplets: []int64{1, 2, 3, 4}}
	for _, test := range []struct {
		what     string
		port     int
		statuses []int
		want     string
	}{
		{"all healthy", port, []int{200, 204, 301}, ""},
		{"one of three is not", port, []int{200, 200, 500}, ""},
		{"most are not", port, []int{200, 404, 404}, "only 1 of its 4"},
		{"another port", port + 1, []int{200, 200, 200}, "only 0 of its 4"},
	} {
		state := &inventory.State{Pools: inventory.MapOf(map[string]*inventory.Pool{"web": {PoolSpec: inventory.PoolSpec{Name: "web", Backend: inventory.Backend{Port: uint16(test.port)}}}})}
		for i, status := range append(test.statuses, 0) { // the fourth is dead in either
			address := "127.0.0." + strconv.Itoa(i+1)
			apps[address] = status
			state.Droplets.Set(address, &inventory.Droplet{Name: address, Pool: "web", ID: int64(i + 1), Phase: inventory.Booting, PrivateIPv4: netip.MustParseAddr(address)})
		}
		if got := f.failingChecks(t.Context(), state); !strings.HasPrefix(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%s: %q, want %q", test.what, got, test.want)
		}
		if d := f.withServing(state).Droplets.Get("127.0.0.1"); d.Phase != inventory.Serving || state.Droplets.Get("127.0.0.1").Phase != inventory.Booting {
			t.Errorf("%s: a droplet that served is shown as %s", test.what, d.Phase)
		}
	}
}

// The script's configuration is kept even on a node that has no inventory file, as after `setup --join`. Others are replaced.
func TestFormerKeepsOnlyTheScriptsConfiguration(t *testing.T) {
	const (
		head     = "frontend www\n  bind :80\n  bind :443\n  default_backend app\nbackend app\n"
		unsigned = "  server www-7 10.0.0.7:80 check"
		signed   = unsigned + " # id:7, hostname:auto-nginx-0\n"
	)
	type decision struct {
		IsKept       bool
		Droplets     []int64
		MissingPorts []string
	}
	kept := decision{true, []int64{7}, []string{"443"}}
	for name, test := range map[string]struct {
		content, inventoryFile string
		want                   decision
	}{
		"the script's":                       {head + signed, "inventory", kept},
		"the script's, without an inventory": {head + signed, "", kept},
		"an edited template":                 {head + unsigned, "inventory", kept},
		"handwritten, with similar names":    {head + unsigned, "", decision{}},
		"a server that is commented out":     {head + "#" + signed + unsigned, "", decision{}},
		"the script's, without droplets":     {head, "inventory", decision{}},
		"doproxy's":                          {"# Written by doproxy.\n" + head + signed, "inventory", decision{}},
	} {
		file := filepath.Join(t.TempDir(), "haproxy.cfg")
		if err := os.WriteFile(file, []byte(test.content), 0o600); err != nil {
			t.Fatal(err)
		}
		base := haproxy.Config{Binds: []haproxy.Bind{{Address: "*:80"}}}
		f, err := FindFormer(FormerOptions{ConfigFile: file, InventoryFile: test.inventoryFile, Base: base})
		if err != nil {
			t.Fatal(err)
		}

		var got decision
		if f.IsKept() {
			got = decision{true, f.droplets, f.ports}
		}
		if diff := cmp.Diff(test.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

// The script shares the account's limit of 5,000 calls an hour.
func TestFormerAsksRarelyAboutDropletsThatExist(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	calls := 0
	isGone := false
	f, err := FindFormer(FormerOptions{Droplets: []int64{1}, Now: func() time.Time { return now }, IsGone: func(context.Context, int64) bool {
		calls++
		return isGone
	}})
	if err != nil {
		t.Fatal(err)
	}
	refusedAfter := func(d time.Duration) (refused []string) {
		for end := now.Add(d); now.Before(end); now = now.Add(formerInterval) {
			_, refused = f.sortDroplets(t.Context(), new(inventory.State))
		}
		return refused
	}

	if got := refusedAfter(time.Hour); len(got) != 1 {
		t.Errorf("got the droplets %v as not imported, want 1", got)
	}
	if calls > 25 {
		t.Errorf("got %d calls in an hour, want at most 25", calls)
	}
	isGone = true
	if got := refusedAfter(10 * time.Minute); len(got) > 0 {
		t.Errorf("got the deleted droplets %v as not imported, want none", got)
	}
}
