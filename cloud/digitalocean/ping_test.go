package digitalocean_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/doproxy/doproxy/cloud/digitalocean"
)

func TestPing(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Authorization"); got != "" {
			t.Errorf("got the credentials %q, want none", got)
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	o := digitalocean.Options{BaseURL: server.URL, Token: digitalocean.StaticToken("secret")}
	if err := digitalocean.Ping(t.Context(), o); err != nil {
		t.Errorf("with status 503: got %v, want a response", err)
	}

	server.Close()
	if err := digitalocean.Ping(t.Context(), o); err == nil {
		t.Error("without a server: got a response, want an error")
	}
}
