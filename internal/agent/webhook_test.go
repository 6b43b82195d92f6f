package agent_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/test/agenttest"
)

const webhooksFile = `
notifications:
  webhooks:
    - {name: ops, url: "http://10.9.9.9:80/events", secret: whsec_YW4gZXhhbXBsZTogbWFrZSB5b3VyIG93biE=}
    - {name: chat, url: "https://hooks.slack.com/services/T0/B0/geheim", format: slack, types: [store]}
`

// TestWebhook: events go to a webhook of the settings while leaders crash, a person can test it, and nobody sees its secrets.
//
//test:tier full (slow)
func TestWebhook(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		var mu sync.Mutex
		seen, status := map[string]int{}, http.StatusOK
		c.Serve("10.9.9.9:80", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			seen[r.Header.Get("webhook-id")]++
			w.WriteHeader(status)
			fmt.Fprint(w, "thank you")
		}))
		setStatus := func(code int) {
			mu.Lock()
			defer mu.Unlock()
			status = code
		}
		file := filepath.Join(t.TempDir(), "settings.yml")
		if err := os.WriteFile(file, []byte(webhooksFile), 0o600); err != nil {
			t.Fatal(err)
		}
		applied := c.Doproxy("apply", "-f", file)
		time.Sleep(time.Second)
		first := c.State().Webhooks.Get("ops").Last
		if out := c.Doproxy("webhook", "test", "ops"); !strings.Contains(out, "status 200") || !strings.Contains(out, "thank you") {
			t.Errorf("the test says %q", out)
		}
		if _, errs, exit := c.Try("webhook", "test", "pos"); exit == 0 || !strings.Contains(errs, "use one of ops, chat") {
			t.Errorf("the test of another name says %q", errs)
		}

		c.Doproxy("scale", "web=3")
		c.Leader().Crash()
		c.Doproxy("scale", "web=1")
		time.Sleep(10 * time.Minute)
		state := c.State()
		last := state.Webhooks.Get("ops").Last
		mu.Lock()
		repeated := 0
		for _, e := range state.Events {
			n := seen[e.ID]
			if e.ID > first && n == 0 && !e.Type.IsAudit() {
				t.Errorf("%s was not sent: %s", e.Type, e.Message)
			}
			repeated += max(0, n-1)
		}
		mu.Unlock()
		if repeated > 1 || last == "" {
			t.Errorf("%d events were repeated, though one leader crashed; the last is %q", repeated, last)
		}

		setStatus(http.StatusUnauthorized)
		if _, errs, exit := c.Try("webhook", "test", "ops"); exit == 0 || !strings.Contains(errs, "401 Unauthorized: thank you") ||
			!strings.Contains(errs, "to webhook ops") {
			t.Errorf("the test of one that fails says %q", errs)
		}
		c.Doproxy("pause")
		c.Doproxy("resume")
		c.Await("a condition", func() error {
			for _, x := range c.Conditions() {
				if x.Type == condition.WebhookFailing && x.Parameters[condition.ParameterWebhook] == "ops" {
					return nil
				}
			}
			return fmt.Errorf("the conditions are %v", c.Conditions())
		})

		backup := filepath.Join(t.TempDir(), "backup.yml")
		_, warning, _ := c.Try("backup", "-f", backup)
		text, err := os.ReadFile(backup)
		if err != nil || !strings.Contains(warning, "the secrets in notifications") {
			t.Errorf("%v; the warning is %q", err, warning)
		}
		shown := applied + string(text) + c.Doproxy("status", "-o", "json") + c.Doproxy("events", "-o", "json") +
			c.Doproxy("store", "get", "settings")
		if strings.Contains(shown, "YW4g") || strings.Contains(shown, "geheim") {
			t.Errorf("a secret is shown: %s", shown)
		}
		if out := c.Doproxy("restore", "-f", backup, "--yes"); strings.Contains(out, "webhooks") {
			t.Errorf("the backup's hashes change the settings: %s", out)
		}
		if whole := c.Doproxy("backup", "--secrets"); !strings.Contains(whole, "YW4g") || !strings.Contains(whole, "B0/geheim") {
			t.Errorf("a backup with secrets is %s", whole)
		}
	})
}
