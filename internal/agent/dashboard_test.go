package agent

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

// dashboardPanel is what the test reads of a panel of Grafana's.
type dashboardPanel struct {
	ID      int
	Title   string
	Type    string
	GridPos struct{ H, W, X, Y int }
	Targets []struct{ Expr string }
}

// TestDashboard fails on a panel of deploy/dashboard.json that lies over another, or whose query cannot be parsed or asks for a metric
// that neither the agent nor HAProxy has. The same holds for the metrics in deploy/alerts.yml.
//
//test:tier full (promtool)
func TestDashboard(t *testing.T) {
	text, err := os.ReadFile("../../deploy/dashboard.json")
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct{ Panels []dashboardPanel }
	if err := json.Unmarshal(text, &dashboard); err != nil {
		t.Fatal(err)
	}
	var rules []map[string]string
	taken, ids := map[[2]int]string{}, map[int]bool{}
	for _, p := range dashboard.Panels {
		if ids[p.ID] {
			t.Errorf("%q has the id of another panel", p.Title)
		}
		ids[p.ID] = true
		for i := range p.GridPos.W * p.GridPos.H {
			at := [2]int{p.GridPos.X + i%p.GridPos.W, p.GridPos.Y + i/p.GridPos.W}
			if taken[at] != "" || at[0] >= 24 {
				t.Fatalf("%q lies over %q or the edge", p.Title, taken[at])
			}
			taken[at] = p.Title
		}
		if len(p.Targets) == 0 && p.Type != "row" {
			t.Errorf("%q asks for nothing", p.Title)
		}
		for _, target := range p.Targets {
			expr := strings.NewReplacer("$job", "doproxy", "$__rate_interval", "2m").Replace(target.Expr)
			rules = append(rules, map[string]string{"record": fmt.Sprintf("panel:%d:%d", p.ID, len(rules)), "expr": expr})
		}
	}
	data, err := yaml.Marshal(map[string]any{"groups": []any{map[string]any{"name": "dashboard", "rules": rules}}})
	if err != nil {
		t.Fatal(err)
	}
	alerts, err := os.ReadFile("../../deploy/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	known := haproxyMetricNames(t, startHAProxy(t))
	for _, line := range registeredMetrics() {
		name, _, _ := strings.Cut(line, " ")
		known[name] = true
	}
	for _, name := range regexp.MustCompile(`"?\b(?:haproxy|doproxy)_\w+`).FindAllString(string(data)+string(alerts), -1) {
		if !strings.HasPrefix(name, `"`) && !known[name] && !known[strings.TrimSuffix(name, "_count")] && !known[strings.TrimSuffix(name, "_bucket")] {
			t.Errorf("there is no metric %s", name)
		}
	}
	file := filepath.Join(t.TempDir(), "dashboard.yml")
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	Promtool(t, "check", "rules", file)
}
