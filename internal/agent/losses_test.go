package agent_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/test/agenttest"
)

// oneLine undoes the wrapping of lines.
func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// TestPinnedIP: the reserved IP that launch pins keeps failing over after a file that omits it. Only "reserved_ips: []" removes it, and
// then status and verify say that it has no failover.
func TestPinnedIP(t *testing.T) {
	agenttest.Run(t, agenttest.Options{ReservedIP: true}, func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=1")
		c.Doproxy("apply", "-f", writeFile(t, fmt.Sprintf("ingress: {pinned_ips: [%s]}\n", c.ReservedIP)))
		backup := writeFile(t, c.Doproxy("backup", "--allow-incomplete"))
		for _, file := range []string{"ingress: {max_header_kib: 32}\n", "ingress: {}\n", "ingress:\n  reserved_ips:\n"} {
			if out := c.Doproxy("apply", "-f", writeFile(t, file)); strings.Contains(out, "reserved_ips") {
				t.Errorf("%s changes the reserved IPs:\n%s", file, out)
			}
		}
		c.Doproxy("verify")
		holder := c.Holder()
		holder.PowerOff()
		time.Sleep(time.Minute)
		if now := c.Holder(); now == nil || now == holder {
			t.Fatal("the reserved IP did not fail over")
		}
		holder.PowerOn()
		time.Sleep(time.Minute)

		if out := c.Doproxy("apply", "-f", writeFile(t, "ingress: {reserved_ips: []}\n")); !strings.Contains(out, "failover stops for") {
			t.Errorf("no warning:\n%s", out)
		}
		lost := fmt.Sprintf("reserved IP %s has no failover: %s holds it", c.ReservedIP, c.Holder().Name)
		out, errs, exit := c.Try("verify")
		if exit != cli.ExitDiffers || !strings.Contains(out, lost) || !strings.Contains(errs, "add it to ingress.reserved_ips") ||
			strings.Contains(errs, "--repair") {
			t.Errorf("verify: exit code %d\n%s%s", exit, out, errs)
		}
		isReported := func() bool { return strings.Contains(c.Doproxy("status"), "ingress.no_failover: "+lost) }
		c.Leader().Crash() // the next leader finds it too
		time.Sleep(time.Minute)
		if !isReported() {
			t.Errorf("the status does not report it:\n%s", c.Doproxy("status"))
		}

		// The holder may be the node that was stopped, in which case a waiting command fails.
		c.Doproxy("restore", "--yes", "--no-wait", "-f", backup)
		c.Doproxy("apply", "--no-wait", "-f", writeFile(t, "ingress: {}\n"))
		time.Sleep(time.Minute)
		if isReported() {
			t.Errorf("a restore does not pin the address again:\n%s", c.Doproxy("status"))
		}
	})
}

// TestNoStandby: with as many reserved IPs as load balancers, none can fail over.
func TestNoStandby(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 2, ReservedIP: true}, func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=1")
		time.Sleep(time.Minute)
		c.Doproxy("verify")
		second, _, err := c.API.ReservedIPs.Create(c.Context(), &godo.ReservedIPCreateRequest{Region: "nyc3"})
		if err != nil {
			t.Fatal(err)
		}
		c.Doproxy("apply", "-f", writeFile(t, fmt.Sprintf("ingress: {reserved_ips: [%s, %s]}", c.ReservedIP, second.IP)))
		lost := fmt.Sprintf("reserved IP %s has no failover: no load balancer is free", c.ReservedIP)
		awaitStatus(c, "ingress.no_failover: "+lost)
		awaitStatus(c, "problem: warning ingress.no_failover -: "+prose.Sentences("clients are served", lost))
		if out, _, exit := c.Try("verify"); exit != cli.ExitDiffers || !strings.Contains(out, lost) {
			t.Errorf("verify: exit code %d\n%s", exit, out)
		}
	})
}

// TestDeletedSettings: a restore writes the settings again, although the nodes still remember the same ones.
func TestDeletedSettings(t *testing.T) {
	agenttest.Run(t, agenttest.Options{ReservedIP: true}, func(c *agenttest.Cluster) {
		time.Sleep(time.Minute)
		backup := writeFile(t, c.Doproxy("backup", "--allow-incomplete"))
		c.DeleteRecords("settings")
		awaitStatus(c, "the settings are missing or unreadable")
		c.Doproxy("restore", "--yes", "-f", backup)
		if s := c.State().Settings; s.Mod == 0 || len(s.Ingress.ReservedIPs) != 1 {
			t.Errorf("the settings are %+v", s)
		}
	})
}

// TestDisruptiveApply: a file that takes something away is accepted. The dry run and the result name the consequence, and a terminal
// asks first.
//
//test:tier full (slow)
func TestDisruptiveApply(t *testing.T) {
	const pool = "name: api\nmax: 8\ntemplate: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64%s}\nbackend: {port: 8080, %s}\n%s\n"
	const hosts, scaling = "hosts: [api.test]", "autoscaling: {mode: on, requests_per_second: 10}"
	hook := func(name string) string {
		return fmt.Sprintf("notifications: {webhooks: [{name: %s, url: 'https://hooks.test/', format: slack, types: [none]}]}", name)
	}
	cases := []struct{ before, after, warning string }{
		{"ingress: {reserved_ips: [203.0.113.9]}", "ingress: {}", "failover stops for 203.0.113.9"},
		{"ingress: {dns: [{domain: shop.test, name: www}]}", "ingress: {}", "DNS failover stops for www.shop.test"},
		{"ingress: {https: {names: [a.example.com, b.example.com]}}", "ingress: {https: {names: [b.example.com]}}", "certificate of a.example.com is no longer renewed"},
		{"ingress: {https: {directory: 'https://ca.test/dir'}}", "ingress: {https: {}}", "the CA changes from ca.test to Let's Encrypt"},
		{"ingress: {trusted_proxies: [10.0.0.0/8]}", "ingress: {trusted_proxies: [10.1.0.0/16]}", "10.0.0.0/8 will no longer be trusted"},
		{"ingress: {proxy_protocol: [10.0.0.0/8]}", "ingress: {proxy_protocol: []}", "PROXY protocol header will fail"},
		{"limits: {cost_hourly: 2}", "limits: {cost_hourly: 0}", "an hour is removed"},
		{hook("pager"), hook("chat"), "no longer sent to webhook pager"},
		{"defaults: {ssh_keys: ['4711']}", "defaults: {}", "no longer get the key 4711"},
		{fmt.Sprintf(pool, "", hosts, "desired: 8\n"+scaling), fmt.Sprintf(pool, "", hosts, "desired: 1"), "shrinks from 8 droplets to 1"},
		{fmt.Sprintf(pool, ", user_data: x", hosts, ""), fmt.Sprintf(pool, "", hosts, ""), "the user data is removed"},
		{fmt.Sprintf(pool, "", "tcp_port: 5432, access: [{allow: [0.0.0.0/0, '::/0']}]", ""), fmt.Sprintf(pool, "", "tcp_port: 5433, access: [{allow: [0.0.0.0/0, '::/0']}]", ""), "no longer send port 5432"},
	}
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		c.Doproxy("pause") // only the responses matter
		for _, x := range cases {
			before := []string{"apply", "--no-wait", "-f", writeFile(t, x.before), removeFlag} // it ends the previous case
			after := []string{"apply", "--no-wait", "-f", writeFile(t, x.after)}
			c.Doproxy(before...)
			if out, errs, exit := c.TryInTerminal("n", before...); exit != 0 || strings.Count(out, "unchanged") != 1 {
				t.Errorf("%s, again: exit code %d\n%s%s", x.before, exit, out, errs)
			}
			if out, errs, exit := c.TryInTerminal("n", after...); exit == 0 || !strings.Contains(errs, "[y/N]") ||
				!strings.Contains(oneLine(out), x.warning) {
				t.Errorf("%s, declined: exit code %d\n%s%s", x.after, exit, out, errs)
			}
			for _, out := range []string{c.Doproxy(append(after, "--dry-run")...), c.Doproxy(append(after, "--dry-run", "-o", "json")...)} {
				if !strings.Contains(oneLine(out), x.warning) {
					t.Errorf("%s, dry run:\n%s", x.after, out)
				}
			}
			if strings.Contains(x.warning, "shrinks") { // desired sets the size of an autoscaled pool only when it is new
				before[3] = writeFile(t, fmt.Sprintf(pool, "", hosts, "desired: 8"))
			}
			for answer, flags := range map[string][]string{"y": nil, "n": {"--yes"}, "": nil} {
				c.Doproxy(before...)
				c.Doproxy("apply", "--no-wait", "-f", writeFile(t, x.before))
				if out, errs, exit := c.TryInTerminal(answer, append(after, flags...)...); exit != 0 || !strings.Contains(oneLine(out), x.warning) {
					t.Errorf("%s, answer %q: exit code %d\n%s%s", x.after, answer, exit, out, errs)
				}
			}
		}
	})
}
