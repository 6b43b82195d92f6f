package agent_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v4"

	"github.com/doproxy/doproxy/internal/agent"
	"github.com/doproxy/doproxy/test/agenttest"
)

const (
	capsAtWarning = "max_severity: warning"
	cappedMetric  = `doproxy_pool_max_severity{pool="shop",severity="warning"} 1`
)

func stagingFile(t *testing.T, keys string) string {
	return writeFile(t, "{name: shop, min: 1, healing: {off: true}, backend: {hosts: [shop.test]}, "+
		"template: {region: nyc3, container: {image: 'shop:v1', port: 8080}}, "+keys+"}\n")
}

// alertLog is a receiver in the formats of PagerDuty and Alertmanager.
type alertLog struct {
	mu    sync.Mutex
	pages map[string][]string // by path: action and severity
	// firing has the severities of Alertmanager's open alerts.
	firing map[string]bool
}

func (l *alertLog) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.URL.Path == "/alertmanager" {
		var alerts []struct {
			Labels struct{ Severity string }
			EndsAt time.Time
		}
		_ = json.NewDecoder(r.Body).Decode(&alerts) // a bad body fails the comparison
		for _, a := range alerts {
			l.firing[a.Labels.Severity] = a.EndsAt.After(time.Now())
		}
		return
	}

	var page struct {
		Action  string `json:"event_action"`
		Payload struct{ Severity string }
	}
	_ = json.NewDecoder(r.Body).Decode(&page)
	l.pages[r.URL.Path] = append(l.pages[r.URL.Path], strings.TrimSpace(page.Action+" "+page.Payload.Severity))
}

// expect waits for longer than an incident's delays, and checks the new pages and the severity of the one open alert.
func (l *alertLog) expect(t *testing.T, step, severity string, pages map[string][]string) {
	t.Helper()
	time.Sleep(100 * time.Second)
	l.mu.Lock()
	defer l.mu.Unlock()
	if diff := cmp.Diff(pages, l.pages); diff != "" {
		t.Errorf("%s: pages (-want +got):\n%s", step, diff)
	}
	clear(l.pages)
	for _, name := range []string{"warning", "critical"} {
		if got, want := l.firing[name], name == severity; got != want {
			t.Errorf("%s: Alertmanager has a %s alert: got %t, want %t", step, name, got, want)
		}
	}
}

func wantPart(t *testing.T, what, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("%s: want %q, got:\n%s", what, want, got)
	}
}

func TestMaxSeverityOfAnOutage(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		log := &alertLog{pages: map[string][]string{}, firing: map[string]bool{}}
		c.Serve("10.9.9.9:80", log)
		c.Doproxy("apply", "-f", writeFile(t, `notifications: {webhooks: [
			{name: pager, format: pagerduty, routing_key: 0123456789abcdef0123456789abcdef, url: "http://10.9.9.9:80/pager", incidents: critical},
			{name: tickets, format: pagerduty, routing_key: 0123456789abcdef0123456789abcdef, url: "http://10.9.9.9:80/tickets", incidents: warning, types: [pool.down]},
			{name: am, format: alertmanager, url: "http://10.9.9.9:80/alertmanager", incidents: warning, types: [pool.down]}]}`))
		c.Doproxy("apply", "-f", stagingFile(t, capsAtWarning))

		c.Nodes[0].HAProxy.CutAll(true)
		log.expect(t, "capped", "warning", map[string][]string{"/tickets": {"trigger warning"}})
		wantPart(t, "status", c.Doproxy("status"), "health: warning\nproblem: warning pool.down shop")
		for _, command := range []string{"status -o json", "pool show shop -o json"} {
			if got := c.Doproxy(strings.Fields(command)...); strings.Contains(got, `"severity": "critical"`) {
				t.Errorf("%s: want no critical condition, got:\n%s", command, got)
			}
		}
		wantPart(t, "metrics", c.Nodes[0].Metrics(), cappedMetric)

		c.Doproxy("silence", "shop", "--for", "1m")
		log.expect(t, "after a silence", "warning", map[string][]string{"/tickets": {"trigger warning"}})

		c.Try("apply", "--no-wait", "-f", stagingFile(t, ""))
		log.expect(t, "key removed", "critical", map[string][]string{
			"/pager": {"trigger critical"}, "/tickets": {"resolve", "resolve", "trigger critical"},
		})
		wantPart(t, "status", c.Doproxy("status"), "health: critical\nproblem: critical pool.down shop")

		c.Try("apply", "--no-wait", "-f", stagingFile(t, capsAtWarning))
		log.expect(t, "key set", "warning", map[string][]string{"/pager": {"resolve"}, "/tickets": {"resolve", "trigger warning"}})
	})
}

func TestMaxSeverityIsASettingOfAdmins(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		c.Doproxy("apply", "-f", stagingFile(t, ""))
		before := c.State().Rollouts.Get("shop")
		token := filepath.Join(t.TempDir(), "token")
		c.Doproxy("token", "create", "--name", "ci", "--role", "operator", "--pool", "shop", "--allow-apply", "--output-file", token)

		_, errs, _ := c.Try("apply", "--token-file", token, "-f", stagingFile(t, capsAtWarning))
		wantPart(t, "a CI token", errs, "may not change max_severity")
		_, errs, _ = c.Try("apply", "-f", stagingFile(t, "max_severity: info"))
		wantPart(t, "another value", errs, "critical or warning")

		c.Doproxy("apply", "-f", stagingFile(t, capsAtWarning))
		c.Doproxy("apply", "--token-file", token, "-f", stagingFile(t, capsAtWarning))
		if diff := cmp.Diff(fmt.Sprint(before), fmt.Sprint(c.State().Rollouts.Get("shop"))); diff != "" {
			t.Errorf("the key changed the rollout (-before +after):\n%s", diff)
		}
		wantPart(t, "the pool as a file", c.Doproxy("pool", "show", "shop", "-o", "yaml"), capsAtWarning)

		backup := filepath.Join(t.TempDir(), "backup.yml")
		c.Doproxy("backup", "-f", backup)
		c.Doproxy("apply", "-f", stagingFile(t, ""))
		c.Doproxy("restore", "--yes", "-f", backup)
		if got, want := c.State().Pools.Get("shop").MaxSeverity, "warning"; got != want {
			t.Errorf("after a restore: got max_severity %q, want %q", got, want)
		}
	})
}

func TestMaxSeverityLeavesReleasesAlone(t *testing.T) {
	runGuarded(t, "min: 1, "+capsAtWarning+", "+checksHealth, func(c guardRig) {
		c.script("shop:v2", failsAll)
		c.expect(5, "deploy shop shop:v2", "was rolled back")
		c.wantServing(c.old...)
	})
}

//test:tier full (promtool)
func TestMaxSeverityInAlertRules(t *testing.T) {
	rules, err := filepath.Abs(alertFile)
	if err != nil {
		t.Fatal(err)
	}
	test := ruleTest{Name: "two pools fail", Interval: "1m"}
	add := func(series, values string) {
		test.Series = append(test.Series, map[string]any{"series": series, "values": values})
	}
	add(strings.Replace(strings.TrimSuffix(cappedMetric, " 1"), "{", `{job="doproxy",`, 1), "1x15")
	var want []map[string]any
	for pool, severity := range map[string]string{"shop": "warning", "web": "critical"} {
		labels := fmt.Sprintf(`job="doproxy",pool=%q`, pool)
		add("doproxy_pool_healthy{"+labels+"}", "0x15")
		add("doproxy_pool_desired{"+labels+"}", "2x15")
		add("doproxy_pool_requests_total{"+labels+"}", "0+600x15")
		add("doproxy_pool_errors_total{"+labels+`,class="5xx"}`, "0+600x15")
		for _, alert := range []string{"DoproxyPoolDown", "DoproxyHighErrorRate"} {
			want = append(want, map[string]any{"labels": fmt.Sprintf("{alertname=%q,pool=%q,severity=%q}", alert, pool, severity), "value": 1})
		}
	}
	test.Queries = []map[string]any{{
		"expr": `count by (alertname, pool, severity) (ALERTS{alertstate="firing"})`, "eval_time": "15m", "exp_samples": want,
	}}

	data, err := yaml.Marshal(map[string]any{"rule_files": []string{rules}, "tests": []ruleTest{test}})
	if err != nil {
		t.Fatal(err)
	}
	agent.Promtool(t, "test", "rules", writeFile(t, string(data)))
}
