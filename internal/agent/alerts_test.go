package agent_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/agent"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/test/agenttest"
)

const (
	alertFile      = "../../deploy/alerts.yml"
	scrapeInterval = 30 * time.Second
)

// recording is what a Prometheus server has of a cluster: by series, a value for each scrape.
type recording map[string][]string

// record scrapes every node of a cluster for a time.
func (r recording) record(c *agenttest.Cluster, length time.Duration) {
	for range length / scrapeInterval {
		time.Sleep(scrapeInterval)
		scrape := len(r["time"])
		r["time"] = append(r["time"], strconv.Itoa(scrape))
		for _, n := range c.Nodes {
			target, metrics := `{job="doproxy",instance="`+n.Name+`"`, n.Metrics()
			up := "1"
			if metrics == "" {
				up = "0"
			}
			r.add("up"+target+"}", scrape, up)
			for line := range strings.Lines(metrics) {
				if !strings.HasPrefix(line, "doproxy_") {
					continue
				}
				end := strings.LastIndexByte(line, ' ')
				name, labels, _ := strings.Cut(strings.TrimSuffix(line[:end], "}"), "{")
				value, err := strconv.ParseFloat(strings.TrimSpace(line[end:]), 64)
				if err != nil {
					panic(err) // the agent's answer is not Prometheus' format
				}
				r.add(name+target+strings.TrimSuffix(","+labels, ",")+"}", scrape, strconv.FormatFloat(value, 'f', -1, 64))
			}
		}
	}
}

// add adds the value of a scrape. A series that a scrape lacks ends there, as a Prometheus server has it.
func (r recording) add(series string, scrape int, value string) {
	values := r[series]
	for len(values) < scrape {
		gap := "stale"
		if len(values) == 0 || values[len(values)-1] == "_" || values[len(values)-1] == "stale" {
			gap = "_"
		}
		values = append(values, gap)
	}
	r[series] = append(values, value)
}

// ruleTest is one test in a file for `promtool test rules`.
type ruleTest struct {
	Name     string           `yaml:"name"`
	Interval string           `yaml:"interval"`
	Series   []map[string]any `yaml:"input_series"`
	Queries  []map[string]any `yaml:"promql_expr_test"`
}

// ruleTest asks which alerts fire at any time while a cluster has the series.
func (r recording) ruleTest(name string, alerts ...string) ruleTest {
	t := ruleTest{Name: name, Interval: scrapeInterval.String()}
	scrapes := 0
	for _, series := range slices.Sorted(maps.Keys(r)) {
		values := r[series]
		scrapes = max(scrapes, len(values))
		if last := values[len(values)-1]; len(values) < len(r["time"]) && last != "stale" {
			values = append(values, "stale")
		}
		t.Series = append(t.Series, map[string]any{"series": series, "values": strings.Join(values, " ")})
	}
	samples := []map[string]any{}
	for _, alert := range alerts {
		samples = append(samples, map[string]any{"labels": fmt.Sprintf("{alertname=%q}", alert), "value": 1})
	}
	length := (time.Duration(scrapes) * scrapeInterval).String()
	t.Queries = []map[string]any{{
		"expr":      `group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[` + length + `]))`,
		"eval_time": length, "exp_samples": samples,
	}}
	return t
}

// troubles are what happens to clusters of three nodes with three droplets, and which alerts fire because of it.
var troubles = []struct {
	name    string
	options agenttest.Options
	happen  func(*agenttest.Cluster, recording) error
	alerts  []string
}{
	{"upgrade and reload and scale-out", agenttest.Options{ReservedIP: true}, func(c *agenttest.Cluster, r recording) error {
		for _, n := range c.Nodes {
			n.Stop()
			r.record(c, scrapeInterval)
			n.Start()
			r.record(c, 2*time.Minute)
		}
		c.Doproxy("reload", "--all")
		c.Doproxy("scale", "web=12")
		r.record(c, 20*time.Minute)
		return nil
	}, nil},
	{"a node dies", agenttest.Options{}, func(c *agenttest.Cluster, r recording) error {
		c.Nodes[0].PowerOff()
		r.record(c, 10*time.Minute)
		return nil
	}, []string{"DoproxyNodeSilent"}},
	{"all nodes die", agenttest.Options{}, func(c *agenttest.Cluster, r recording) error {
		for _, n := range c.Nodes {
			n.PowerOff()
		}
		r.record(c, 10*time.Minute)
		return nil
	}, []string{"DoproxyUnreachable"}},
	{"the store is out of reach", agenttest.Options{}, func(c *agenttest.Cluster, r recording) error {
		for _, n := range c.Nodes {
			n.Store.Partition()
		}
		r.record(c, 10*time.Minute)
		return nil
	}, []string{"DoproxyWithoutLeader"}},
	{"the store takes no changes", agenttest.Options{}, func(c *agenttest.Cluster, r recording) error {
		for _, n := range c.Nodes {
			n.Store.FailCommits(math.MaxInt, inventorytest.Before)
		}
		r.record(c, 10*time.Minute)
		return nil
	}, []string{"DoproxyStoreReadOnly"}},
	{"a HAProxy refuses a change", agenttest.Options{}, func(c *agenttest.Cluster, r recording) error {
		c.Nodes[0].HAProxy.RefuseChanges(errors.New("unknown keyword"))
		c.Doproxy("scale", "web=4", "--no-wait")
		r.record(c, 10*time.Minute)
		return nil
	}, []string{"DoproxyHAProxyRefusesConfiguration"}},
	{"DigitalOcean refuses the token", agenttest.Options{}, func(c *agenttest.Cluster, r recording) error {
		_, err := c.Cloud.SetFault(context.Background(), dosim.Fault{Kind: dosim.FaultError, Status: http.StatusUnauthorized})
		r.record(c, 20*time.Minute)
		return err
	}, []string{"DoproxyCloudRefuses"}},
	{"no reserved IP can be moved", agenttest.Options{ReservedIP: true}, func(c *agenttest.Cluster, r recording) error {
		_, err := c.Cloud.SetFault(context.Background(), dosim.Fault{Method: "POST", Path: "/v2/reserved_ips/**", Kind: dosim.FaultError})
		holder := c.State().Assignments.Get(c.ReservedIP).Node
		for _, n := range c.Nodes {
			if n.Name == holder {
				n.PowerOff()
			}
		}
		r.record(c, 10*time.Minute)
		return err
	}, []string{"DoproxyNodeSilent", "DoproxyReservedIPWithoutHolder"}},
	{"an application dies", agenttest.Options{}, func(c *agenttest.Cluster, r recording) error {
		var errs []error
		for _, d := range c.State().PoolDroplets("web") {
			errs = append(errs, c.Cloud.KillApp(context.Background(), int(d.ID)))
		}
		r.record(c, 10*time.Minute)
		return errors.Join(errs...)
	}, []string{"DoproxyPoolDown"}},
	{"an application is slow and fails", agenttest.Options{}, func(c *agenttest.Cluster, r recording) error {
		defer c.StartClients("web").Stop()
		var errs []error
		for _, b := range []dosim.Behaviour{{ErrorRate: 0.5}, {Slow: dosim.Duration(1200 * time.Millisecond)}} {
			errs = append(errs, c.Cloud.SetBehaviour(c.Context(), dosim.Selector{Image: "debian-12-x64"}, b))
			r.record(c, 5*time.Minute)
		}
		r.record(c, 10*time.Minute)
		return errors.Join(errs...)
	}, []string{"DoproxyHighErrorRate", "DoproxyHighLatency"}},
	{"a size is sold out", agenttest.Options{}, func(c *agenttest.Cluster, r recording) error {
		err := c.Cloud.SetSoldOut(context.Background(), dosim.SoldOut{Size: "s-1vcpu-1gb"})
		c.Doproxy("scale", "web=5", "--no-wait")
		r.record(c, 40*time.Minute)
		return err
	}, []string{"DoproxyPoolShort"}},
	{"a pool grows to the limit", agenttest.Options{Configure: func(_ string, file *config.File) {
		droplets := 5
		file.Limits.Droplets = &droplets
	}}, func(c *agenttest.Cluster, r recording) error {
		c.Doproxy("scale", "web=5")
		r.record(c, 20*time.Minute)
		return nil
	}, []string{"DoproxyLimitNearlyUsed"}},
}

// figures are of what a simulated cluster does not have.
var figures = []struct {
	name, series, values string
	alerts               []string
}{
	{"HAProxy does not run", `doproxy_haproxy_running{job="doproxy",instance="lb-1"}`, "1x9 0x9", []string{"DoproxyHAProxyDown"}},
	{"HAProxy is started again", `doproxy_haproxy_running{job="doproxy",instance="lb-1"}`, "1x9 0 1x9", nil},
	{"a certificate is not renewed", `doproxy_conditions{job="doproxy",instance="lb-1",type="https.ending"}`, "1x150",
		[]string{"DoproxyCertificateEnding"}},
	{"an intermediate is missing", `doproxy_conditions{job="doproxy",instance="lb-1",type="certificate.chain_incomplete"}`, "1x50",
		[]string{"DoproxyCertificateProblem"}},
	{"a certificate ends tomorrow", `doproxy_certificate_expiry_timestamp_seconds{job="doproxy",name="a.example"}`, "86400x50",
		[]string{"DoproxyCertificateEndsToday"}},
	{"a pause is forgotten", `doproxy_conditions{job="doproxy",instance="lb-1",type="cluster.paused"}`, "1x1500", []string{"DoproxyPaused"}},
}

// TestAlerts has clusters fail in simulated time, and Debian's promtool say which alerts of deploy/alerts.yml fire then. What happens
// every day fires none.
//
//test:tier full (slow)
func TestAlerts(t *testing.T) {
	if testing.Short() {
		t.Skip("its clusters live in simulated time, and the rest is promtool")
	}
	agent.Promtool(t, "check", "rules", alertFile)
	text, err := os.ReadFile(alertFile)
	if err != nil {
		t.Fatal(err)
	}
	rules, err := filepath.Abs(alertFile)
	if err != nil {
		t.Fatal(err)
	}
	fired := map[string]bool{}
	for _, trouble := range troubles {
		for _, alert := range trouble.alerts {
			fired[alert] = true
		}
	}
	for _, f := range figures {
		for _, alert := range f.alerts {
			fired[alert] = true
		}
	}
	check := func(t *testing.T, test ruleTest) {
		t.Helper()
		data, err := yaml.Marshal(map[string]any{
			"rule_files": []string{rules}, "evaluation_interval": scrapeInterval.String(), "tests": []ruleTest{test},
		})
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(t.TempDir(), "test.yml")
		if err := os.WriteFile(file, data, 0o600); err != nil {
			t.Fatal(err)
		}
		agent.Promtool(t, "test", "rules", file)
	}
	for _, trouble := range troubles {
		t.Run(trouble.name, func(t *testing.T) {
			r := recording{}
			agenttest.Run(t, trouble.options, func(c *agenttest.Cluster) {
				c.Doproxy("scale", "web=3")
				r.record(c, 15*time.Minute)
				if err := trouble.happen(c, r); err != nil {
					t.Fatal(err)
				}
			})
			check(t, r.ruleTest(trouble.name, trouble.alerts...))
		})
	}
	for _, f := range figures {
		t.Run(f.name, func(t *testing.T) {
			test := recording{}.ruleTest(f.name, f.alerts...)
			test.Series = []map[string]any{{"series": f.series, "values": f.values}}
			test.Queries[0]["expr"] = `group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[1d]))`
			test.Queries[0]["eval_time"] = "13h"
			check(t, test)
		})
	}
	for line := range strings.Lines(string(text)) {
		if _, alert, ok := strings.Cut(strings.TrimSpace(line), "- alert: "); ok && !fired[alert] {
			t.Errorf("nothing here has %s fire", alert)
		}
	}
}
