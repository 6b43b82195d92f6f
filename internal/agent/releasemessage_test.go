package agent_test

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestSlackNamesImageAndAuthor(t *testing.T) {
	runGuarded(t, "min: 1, "+checksHealth, func(c guardRig) {
		var mu sync.Mutex
		received := map[string][]string{}
		c.Serve("10.9.9.9:80", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			var body struct{ Text string }
			_ = json.NewDecoder(r.Body).Decode(&body) // a bad body fails the comparison
			mu.Lock()
			defer mu.Unlock()
			received[r.URL.Path] = append(received[r.URL.Path], body.Text)
		}))
		c.Doproxy("apply", "-f", writeFile(t, `notifications: {webhooks: [
			{name: events, format: slack, url: "http://10.9.9.9:80/events", types: [rollout]},
			{name: incidents, format: slack, url: "http://10.9.9.9:80/incidents", incidents: warning}]}`))
		token := filepath.Join(t.TempDir(), "token")
		c.Doproxy("token", "create", "--name", "ci", "--role", "operator", "--pool", "shop", "--allow-apply", "--output-file", token)

		c.expect(0, "deploy shop shop:v2 --token-file "+token)
		c.script("shop:v3", failsAll)
		c.expect(5, "deploy shop shop:v3 --token-file "+token)
		time.Sleep(time.Minute)

		mu.Lock()
		defer mu.Unlock()
		events := strings.Join(received["/events"], "\n")
		wantPart(t, "events", events, "all droplets run release 2 (shop:v2, by token:ci)")
		wantPart(t, "events", events, "release 3 (shop:v3, by token:ci) was rolled back: ")
		wantPart(t, "events", events, "all droplets run release 4 (shop:v2, by an automatic rollback)")
		wantPart(t, "incidents", strings.Join(received["/incidents"], "\n"), "Release 3 (shop:v3, by token:ci) was rolled back: ")
	})
}
