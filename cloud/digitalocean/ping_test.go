package digitalocean_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/doproxy/doproxy/cloud/digitalocean"
)

// fixedResponse is a transport that sends nothing.
type fixedResponse struct {
	status    int
	body      string
	isFromAPI bool
}

func (f fixedResponse) RoundTrip(req *http.Request) (*http.Response, error) {
	return &http.Response{Request: req, StatusCode: f.status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(f.body))}, nil
}

// responses are those of the API, and of what may stand before it.
var responses = map[string]fixedResponse{
	"no token":              {http.StatusUnauthorized, `{"id": "Unauthorized", "message": "Unable to authenticate you"}`, true},
	"server error":          {http.StatusServiceUnavailable, `{"id": "service_unavailable", "message": "Service Unavailable"}`, true},
	"success":               {http.StatusOK, `{"account": {"status": "active"}}`, true},
	"Cloudflare's page":     {http.StatusForbidden, "<html>blocked</html>", false},
	"Cloudflare's JSON":     {http.StatusForbidden, `{"title": "Access denied", "error_code": 1020}`, false},
	"error without a body":  {http.StatusBadGateway, "", false},
	"login page of a proxy": {http.StatusOK, "<html>log in</html>", false},
}

func TestPing(t *testing.T) {
	for name, response := range responses {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if got := r.Header.Get("Authorization"); got != "" {
					t.Errorf("got the credentials %q, want none", got)
				}
				w.WriteHeader(response.status)
				_, _ = io.WriteString(w, response.body)
			}))
			o := digitalocean.Options{BaseURL: server.URL, Token: digitalocean.StaticToken("secret")}
			if err := digitalocean.Ping(t.Context(), o); (err == nil) != response.isFromAPI {
				t.Errorf("got the error %v, want one: %t", err, !response.isFromAPI)
			}

			server.Close()
			if err := digitalocean.Ping(t.Context(), o); err == nil {
				t.Error("without a server: got a response, want an error")
			}
		})
	}
}

func TestForeignResponseIsAStall(t *testing.T) {
	for name, response := range responses {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { // no time passes, so only the response can be a stall
				var hasStalled atomic.Bool
				client, err := digitalocean.New(digitalocean.Options{
					Token: digitalocean.StaticToken("secret"), Cluster: "test", Transport: response,
					OnStall: func() { hasStalled.Store(true) },
				})
				if err != nil {
					t.Fatal(err)
				}

				_, _ = client.Account().ReservedIPLimit(t.Context())
				if got := hasStalled.Load(); got == response.isFromAPI {
					t.Errorf("got a stall: %t, want %t", got, !got)
				}
			})
		})
	}
}
