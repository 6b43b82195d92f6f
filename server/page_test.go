package server_test

import (
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/internal/model/condition"
	ui "github.com/doproxy/doproxy/internal/ui/web"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// readPages logs in to the web UI with a token, and returns the HTML of some pages.
func (r *remote) readPages(token string, paths ...string) (all string) {
	mux := http.NewServeMux()
	logIn := func(req *http.Request, token string) (grpc.ClientConnInterface, error) {
		return r.server.LogIn(req, token)
	}
	ui.New(ui.Options{LogIn: logIn, Logger: slog.New(slog.DiscardHandler)}).Register(mux)
	send := func(req *http.Request) *httptest.ResponseRecorder {
		req.Host, req.RemoteAddr = "127.0.0.1:7476", "127.0.0.1:5"
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, req)
		return w
	}
	cookie := send(httptest.NewRequest(http.MethodPost, "/login", strings.NewReader("token="+token))).Result().Cookies()[0]
	for _, path := range paths {
		req := httptest.NewRequest(http.MethodGet, cookie.Path+path, nil)
		req.AddCookie(cookie)
		all += html.UnescapeString(send(req).Body.String())
	}
	return all
}

func TestPagesShowApplicationByRole(t *testing.T) {
	c, r := newRemote(t)
	c.apply(webPool())
	container := &inventory.Container{Image: "shop:v1", Command: []string{"sh", "-c", "serve redis://app:hunter2hunter2@cache"},
		Env:     map[string]string{"LOG_LEVEL": "chatty", "DB_PASSWORD": "hunter2", "DB": "postgres://app:hunter2hunter2@db/shop"},
		Secrets: map[string]string{"STRIPE_KEY": "hunter2"}}
	c.commit(inventory.Txn{Ops: []inventory.Op{inventory.Overwrite(keys, &inventory.Pool{
		PoolSpec: inventory.PoolSpec{Name: "shop", HostnamePrefix: "shop", Max: 5, Backend: inventory.Backend{Hosts: []string{"shop.example.com"}},
			Template: inventory.Template{Region: "nyc3", Size: "s", Image: "i", Container: container}},
		BootFailure: &inventory.BootFailure{Message: "it exited", Log: []string{"KeyError"}},
	}, 0)}})
	c.commit(inventory.Txn{Ops: []inventory.Op{inventory.Overwrite(keys, &inventory.Report{Conditions: []inventory.Condition{{
		Key: "dns", Type: condition.HTTPSElsewhere, Parameters: map[string]string{condition.ParameterHost: "shop.example.com"}}}}, 0)}})

	ofViewers := []string{"sh -c 'serve redis://app:***@cache'", "chatty", "postgres://app:***@db/shop", "STRIPE_KEY", "KeyError", "shop.example.com"}
	ofOperators := append(slices.Clone(ofViewers), "Application log")
	ofNobody := []string{"hunter2", "sha256:"}
	for _, test := range []struct {
		token *pb.Token
		sees  []string
	}{
		{&pb.Token{Name: "tokens/admin", Role: pb.Role_ROLE_ADMIN}, ofOperators},
		{&pb.Token{Name: "tokens/operator", Role: pb.Role_ROLE_OPERATOR, Pools: []string{"pools/shop"}}, ofOperators},
		{&pb.Token{Name: "tokens/viewer", Role: pb.Role_ROLE_VIEWER}, ofViewers},
		{&pb.Token{Name: "tokens/neighbor", Role: pb.Role_ROLE_OPERATOR, Pools: []string{"pools/web"}}, nil},
	} {
		token := must(r.access.CreateToken(t.Context(), &pb.CreateTokenRequest{Token: test.token})).Value
		pages := r.readPages(token, "/", "/pools", "/pools/web", "/pools/shop", "/pools/shop/logs")
		pages = regexp.MustCompile(`</?span[^>]*>`).ReplaceAllString(pages, "")
		session := must(r.server.LogIn(httptest.NewRequest(http.MethodPost, "/login", nil), token))
		names := must(pb.NewClusterServiceClient(session).GetStatus(t.Context(), &pb.GetStatusRequest{})).GetNamesAwaitingDns()
		if got, want := slices.Contains(names, "shop.example.com"), test.sees != nil; got != want {
			t.Errorf("%s gets the name that awaits DNS: got %t, want %t", test.token.Name, got, want)
		}
		for _, part := range slices.Concat(ofOperators, ofNobody) {
			if got, want := strings.Contains(pages, part), slices.Contains(test.sees, part); got != want {
				t.Errorf("%s sees %q: got %t, want %t", test.token.Name, part, got, want)
			}
		}
	}
}
