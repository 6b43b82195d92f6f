package webhook_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/webhook"
)

// TestEchoedURL: a receiver that repeats the URL does not bring its path or query into errors.
func TestEchoedURL(t *testing.T) {
	for _, status := range []int{http.StatusPermanentRedirect, http.StatusNotFound} {
		receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Location", "https://chat.test"+r.RequestURI)
			w.WriteHeader(status)
			fmt.Fprint(w, "Cannot POST ", r.URL.Path, " with ", r.URL.Query().Get("token"))
		}))
		hook := &inventory.Webhook{Name: "chat", URL: receiver.URL + "/hooks/hunter2?token=hunter%2B3", Format: inventory.FormatSlack}
		answer, err := webhook.NewClient("test", "doproxy", nil).Send(t.Context(), hook, inventory.Event{ID: "1"})
		if err == nil || strings.Contains(err.Error()+answer.Text, "hunter") || !strings.Contains(answer.Text, "Cannot POST") {
			t.Errorf("status %d: %v, %+v", status, err, answer)
		}
		receiver.Close()
	}
}
