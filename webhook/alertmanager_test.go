package webhook_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/testutil/freeport"
	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/webhook"
)

// TestRealAlertmanager checks that Alertmanager groups 30 incidents, counts repeated ones once, and resolves them.
//
//test:tier full (Alertmanager)
func TestRealAlertmanager(t *testing.T) {
	type notification struct {
		Status string
		Alerts []struct{ Labels, Annotations map[string]string }
	}
	root, dir, address := need.Built(t, "alertmanager"), t.TempDir(), freeport.Address(t)
	notifications := make(chan notification, 1000)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var n notification
		_ = json.NewDecoder(r.Body).Decode(&n)
		notifications <- n
	}))
	defer receiver.Close()
	config := filepath.Join(dir, "alertmanager.yml")
	if err := os.WriteFile(config, fmt.Appendf(nil, `
route: {receiver: test, group_by: [cluster, alertname], group_wait: 1s, group_interval: 1s}
receivers: [{name: test, webhook_configs: [{url: %q}]}]`, receiver.URL), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), filepath.Join(root, "usr/bin/prometheus-alertmanager"), "--config.file", config,
		"--storage.path", dir, "--web.listen-address", address, "--cluster.listen-address=", "--log.level=warn")
	cmd.Dir, cmd.Stderr = root, t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })

	client, deadline := webhook.NewClient("shop", "", nil), time.Now().Add(2*time.Minute)
	w := &inventory.Webhook{URL: "http://" + address + "/api/v2/alerts", Format: inventory.FormatAlertmanager, Incidents: "critical"}
	send := func(e inventory.Event) {
		for ; ; time.Sleep(100 * time.Millisecond) {
			if a, err := client.Send(t.Context(), w, e); err == nil {
				return
			} else if a.Status != 0 || time.Now().After(deadline) {
				t.Fatal(err)
			}
		}
	}
	await := func(status, name string, least int) notification {
		for {
			select {
			case n := <-notifications:
				if n.Status == status && len(n.Alerts) >= least && n.Alerts[0].Labels["alertname"] == name {
					return n
				}
			case <-time.After(time.Until(deadline)):
				t.Fatalf("no notification has %d %s alerts %s", least, status, name)
			}
		}
	}
	send(inventory.Event{Type: condition.WebhookTest, Time: time.Now()})
	await("firing", "webhook.test", 1)
	events := make([]inventory.Event, 30)
	for i := range events {
		events[i] = webhook.IncidentEvent(outage(fmt.Sprint("p", i), "down"), "", time.Now())
		send(events[i])
		send(events[i])
	}
	if a := await("firing", "pool.down", 30).Alerts; len(a) != 30 || a[0].Labels["cluster"] != "shop" ||
		!strings.Contains(a[0].Annotations["description"], "doproxy status") {
		t.Errorf("got %v", a)
	}
	for _, e := range events {
		e.Type, e.Time = condition.IncidentResolved, time.Now().Add(20*time.Second) // the leader's clock is ahead
		send(e)
	}
	await("resolved", "pool.down", 1)
}
