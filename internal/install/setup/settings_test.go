package setup

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestOAuthTokenNeedsFlag(t *testing.T) {
	api := httptest.NewServer(http.NotFoundHandler())
	defer api.Close()

	for name, test := range map[string]struct {
		setup        setup
		wantRejected bool
	}{
		"personal": {setup{token: "dop_v1_0123"}, false},
		"OAuth":    {setup{token: "doo_v1_0123"}, true},
		"accepted": {setup{token: "doo_v1_0123", options: options{allowsOAuth: true}}, false},
	} {
		test.setup.cloud = api.URL
		err := test.setup.checkToken(t.Context())
		if got := err != nil; got != test.wantRejected {
			t.Errorf("%s: got %v, want a rejection: %t", name, err, test.wantRejected)
		}
	}
}
