package web_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/internal/testutil/need"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// browse opens a link to the page in a real browser, and returns what it shows some seconds later. visit is a script that plays the
// visitor on each view.
func browse(t *testing.T, s *site, visit string) string {
	t.Helper()
	need.FullTier(t, "a browser")
	browser := need.Installed(t, "chromium")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/page.js" {
			s.mux.ServeHTTP(w, r)
			return
		}
		script := httptest.NewRecorder() // the only one that the page may run
		s.mux.ServeHTTP(script, r)
		w.Header().Set("Content-Type", "text/javascript")
		_, _ = w.Write([]byte(script.Body.String() + "{" + visit + "}"))
	}))
	defer server.Close()
	cmd := exec.CommandContext(t.Context(), browser, append(browserFlags(t), "--virtual-time-budget=9000", "--dump-dom",
		server.URL+"/login?code=code")...)
	cmd.WaitDelay = 5 * time.Second
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", browser, err)
	}
	return string(out)
}

func browserFlags(t *testing.T) []string {
	flags := []string{"--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
		"--disable-component-update", "--disable-sync", "--user-data-dir=" + t.TempDir()}
	if os.Geteuid() == 0 { // it refuses to start as root otherwise
		flags = append(flags, "--no-sandbox")
	}
	return flags
}

func wantText(t *testing.T, page string, all ...string) {
	t.Helper()
	for _, want := range all {
		if !strings.Contains(page, want) {
			t.Errorf("the browser shows no %q:\n%s", want, page)
		}
	}
}

// TestBrowser: in a real browser a link logs in by itself, and the page follows the cluster without being loaded again. Markup in names
// and messages is text there, too.
//
//test:tier full (a browser)
func TestBrowser(t *testing.T) {
	s := newSite(t)
	s.api.onStatus = func(calls int, m *pb.GetStatusResponse) {
		if calls > 1 { // the page has been loaded
			m.Nodes = append(m.Nodes, &pb.Node{Name: "nodes/lb-new", Haproxy: "running"})
		}
	}
	wantText(t, browse(t, s, ""), "Critical", "lb-new", "&lt;script&gt;alert(1)")
}

// TestFieldInUse: while somebody changes a number, the page around it goes on, what is above ends, and the number and the focus stay.
//
//test:tier full (a browser)
func TestFieldInUse(t *testing.T) {
	s := newSite(t)
	s.api.answers["GetIdentity"] = &pb.Identity{Name: "token:ci", Role: pb.Role_ROLE_OPERATOR}
	s.api.answers["ListOperations"] = &pb.ListOperationsResponse{Operations: []*pb.Operation{{Name: "operations/x", Target: "pools/web"}}}
	s.api.onStatus = func(calls int, m *pb.GetStatusResponse) {
		if calls > 2 { // the overview and the pool have been loaded
			delete(s.api.answers, "ListOperations")
			s.api.answers["GetPool"].(*pb.Pool).Desired = proto.Int32(8)
		}
	}
	wantText(t, browse(t, s, `
		const field = document.getElementById('wanted');
		if (!field) document.querySelector('a[href="pools/web"]')?.click();
		else {
			field.focus();
			setInterval(() => { document.documentElement.dataset.field = document.activeElement === field && field.value; }, 100);
		}`), "Desired size: 8 droplets", `data-field="3"`)
}

// TestTokenEndsMeanwhile: an open page whose token ends shows nothing of the cluster any more, and leads back after the next login.
//
//test:tier full (a browser)
func TestTokenEndsMeanwhile(t *testing.T) {
	s := newSite(t)
	s.api.onStatus = func(calls int, _ *pb.GetStatusResponse) {
		if calls > 2 {
			s.api.err = status.Error(codes.Unauthenticated, "the token ci has expired")
		}
	}
	page := browse(t, s, `if (!location.pathname.endsWith('/pools/web')) document.querySelector('a[href="pools/web"]')?.click();`)
	wantText(t, page, "the token ci has expired", `name="next" value="pools/web"`)
	if strings.Contains(page, "lb-2") {
		t.Errorf("the browser still shows\n%s", page)
	}
}
