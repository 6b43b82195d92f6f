package live

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/digitalocean/godo"
	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// newMove creates three load balancers, and waits until reads show that one of them has a reserved IP.
func (g *rig) newMove() *move {
	ctx := g.t.Context()
	r := &run{account: g.account, name: "live-rehearsal222"}
	var body struct {
		Droplet godo.Droplet
		IP      godo.ReservedIP `json:"reserved_ip"`
	}
	for i := range balancerCount {
		request := object{
			"name": fmt.Sprint(r.name, "-lb-", i), "tags": []string{r.balancerTag()},
			"region": "nyc3", "size": dropletSize, "image": "debian-13-x64",
		}
		g.must(g.account.call(ctx, http.MethodPost, "droplets", request, &body))
		g.must(r.awaitStatus(ctx, body.Droplet, "active"))
	}

	g.must(g.account.call(ctx, http.MethodPost, "reserved_ips", object{"droplet_id": body.Droplet.ID}, &body))
	r.address = body.IP.IP
	g.must(await(ctx, time.Minute, func() error {
		_, err := r.holder(ctx)
		return err
	}))
	return &move{run: r, limit: 300 * time.Millisecond, target: body.Droplet.ID}
}

func (g *rig) inject(f dosim.Fault) {
	_, err := dosim.Admin{URL: g.account.url, Client: http.DefaultClient}.SetFault(g.t.Context(), f)
	g.must(err)
}

// failedChecks runs the checks of a move, and returns the first two words of each that fails.
func failedChecks(t *testing.T, m *move) (failed []string) {
	t.Helper()
	for _, row := range m.checks() {
		if !m.record(t.Context(), row) {
			failed = append(failed, strings.Join(strings.Fields(row.text)[:2], " "))
		}
	}
	return failed
}

func TestMoveChecks(t *testing.T) {
	const item, all = "/v2/reserved_ips/*", "/v2/reserved_ips"
	for name, c := range map[string]struct {
		fault dosim.Fault
		want  []string // the beginnings of the checks that fail
	}{
		"as assumed": {},
		"assignment never shows": {
			dosim.Fault{Kind: dosim.FaultEdit, Method: http.MethodGet, Path: all, Omit: []string{"reserved_ips.*.droplet"}},
			[]string{"Within 90", "Assigning a"},
		},
		"list lacks the address once": {
			dosim.Fault{Kind: dosim.FaultEdit, Method: http.MethodGet, Path: all, Set: object{"reserved_ips": []any{}}, Count: 1},
			[]string{"The list"},
		},
		"404 at first": {dosim.Fault{Kind: dosim.FaultError, Method: http.MethodGet, Path: item, Status: http.StatusNotFound, Count: 2}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			g := newRigWith(t, dosim.Options{AssignLag: 50 * time.Millisecond, NotFoundFor: 50 * time.Millisecond})
			m := g.newMove()
			if c.fault.Kind != "" {
				g.inject(c.fault)
			}

			if diff := cmp.Diff(c.want, failedChecks(t, m)); diff != "" {
				t.Errorf("failed checks (-want +got):\n%s", diff)
			}
			if got := m.formatTable(assumption); !strings.Contains(got, "previous holder: ") {
				t.Errorf("got no times in:\n%s", got)
			}
		})
	}
}

// The simulator accepts the reservation because its droplet has no address yet.
func TestSecondAddressIsReleased(t *testing.T) {
	g := newRigWith(t, dosim.Options{ConsistentIPs: true})
	m := g.newMove()
	droplets, err := g.account.tagged(t.Context(), m.balancerTag())
	g.must(err)
	for _, d := range droplets {
		if d.ID != m.target {
			m.target = d.ID
			break
		}
	}
	before := g.resources()

	if err := m.checkSecondAddress(t.Context()); err == nil || err.Error() != "a second address was reserved" {
		t.Errorf("got %v, want only that a second address was reserved", err)
	}
	if diff := cmp.Diff(before, g.resources(), cmp.AllowUnexported(resource{})); diff != "" {
		t.Errorf("the account (-want +got):\n%s", diff)
	}
}

func TestAccountChecks(t *testing.T) {
	g := newRig(t)
	r := &run{account: g.account}
	g.must(r.checkStanding(t.Context()))
	g.must(r.checkErrorBody(t.Context()))

	for _, set := range []object{{"account.status": "locked"}, {"account.email_verified": false}} {
		g.inject(dosim.Fault{Kind: dosim.FaultEdit, Path: "/v2/account", Set: set, Count: 1})
		if r.checkStanding(t.Context()) == nil {
			t.Errorf("with %v: got no error, want one", set)
		}
	}

	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "<html>blocked</html>", http.StatusUnauthorized)
	}))
	defer proxy.Close()
	r.account.url = proxy.URL
	if r.checkErrorBody(t.Context()) == nil {
		t.Error("with an HTML page: got no error, want one")
	}
}

func TestTokenPrefix(t *testing.T) {
	for token, want := range map[string]bool{"dop_v1_abc": true, "doo_v1_abc": false, "abc": false} {
		if got := expectPersonalToken(token) == nil; got != want {
			t.Errorf("%s: got %t, want %t", token, got, want)
		}
	}
}

func TestInapplicableCheckDoesNotFailTheRun(t *testing.T) {
	r := &run{options: options{dir: t.TempDir()}, name: "live-rehearsal222"}
	if _, ok := errors.AsType[inapplicableError](r.checkTokenPrefix(t.Context())); !ok {
		t.Fatal("the check applies to a simulator's token")
	}

	r.record(t.Context(), check{assumption, "prefix", r.checkTokenPrefix})
	if got := r.results[0].verdict; got != notChecked {
		t.Errorf("got the verdict %q, want %q", got, notChecked)
	}
	if !r.writeReport() {
		t.Error("got a run that has not passed, want a passed one")
	}
}

func TestLastingNotFoundIsReported(t *testing.T) {
	g := newRigWith(t, dosim.Options{ConsistentIPs: true})
	m := g.newMove()
	g.inject(dosim.Fault{Kind: dosim.FaultError, Method: http.MethodGet, Path: "/v2/reserved_ips/*", Status: http.StatusNotFound})

	var err error
	m.reads, err = m.observe(t.Context())
	g.must(err)
	if err := m.checkReads(t.Context()); !hasStatus(err, http.StatusNotFound) {
		t.Errorf("got %v, want 404", err)
	}
	if want := "previous holder: never seen; 404: last seen after"; !strings.HasPrefix(m.detail, want) {
		t.Errorf("got the detail %q, want %q", m.detail, want)
	}
}
