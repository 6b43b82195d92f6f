package agent_test

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/test/agenttest"
)

//test:tier full (slow)
func TestDropletMetricsNeedMonitoring(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		file := func(monitoring, metric string) string {
			return writeFile(t, "name: web\nmin: 1\nmax: 3\ntemplate: {monitoring: "+monitoring+", container: {image: shop}}\n"+
				"autoscaling: {mode: advise, metrics: [{type: "+metric+", target: 80}]}")
		}
		for _, metric := range []string{"cpu", "memory", "load"} {
			d.expect(0, "template.monitoring", "apply", "--dry-run", "-f", file("false", metric))
		}
		d.expect(0, "reports no cpu", "apply", "-f", file("false", "cpu"))
		awaitStatus(d.Cluster, "is monitoring enabled")
		if out, errs, exit := d.Try("apply", "--dry-run", "-f", file("true", "cpu")); exit != 0 || strings.Contains(out+errs, "reports no") {
			t.Errorf("with monitoring: exit %d\n%s%s", exit, out, errs)
		}
	})
}

//test:tier full (slow)
func TestExpiredRegistryPassword(t *testing.T) {
	const host, rejected = "123456789012.dkr.ecr.eu-west-1.amazonaws.com", "problem: warning pool.pull_rejected"
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		deploy := func(password string) {
			c.Registry.SetPassword(host, password)
			deployTest{c, t}.expect(0, "12 hours", "deploy", "web", host+"/shop:v1", "--username", "AWS", "--password-file", writeFile(t, password))
		}
		expect := func(when string, want bool) {
			t.Helper()
			time.Sleep(time.Minute)
			if out, _, _ := c.Try("status"); strings.Contains(out, rejected) != want || strings.Contains(out, "hunter") {
				t.Errorf("%s:\n%s", when, out)
			}
		}
		deploy("hunter1")
		expect("with a valid password", false)

		c.Registry.SetStatus(host, 503)
		time.Sleep(10 * time.Minute)
		expect("in an outage", false)

		c.Registry.SetStatus(host, 403)
		requests := c.Registry.Requests()
		time.Sleep(10 * time.Minute)
		expect("after the password expired", true)
		if n := c.Registry.Requests() - requests; n > 4 {
			t.Errorf("%d requests to the registry in 11 minutes", n)
		}

		c.Registry.SetStatus(host, 503)
		c.Leader().Crash()
		expect("with a new leader that cannot ask", true)

		c.Registry.SetStatus(host, 0)
		deploy("hunter2")
		expect("with a new password", false)
	})
}
