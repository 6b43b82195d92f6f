package e2e

import (
	"crypto/x509"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/testutil/released"
	"github.com/doproxy/doproxy/internal/testutil/testcert"
)

// oldBackup has a container pool from before rollout.max_error_rate, which the release restores without that key.
const oldBackup = `backup: {cluster: doproxy, uid: 01JUID, time: "2026-03-01T12:00:00Z"}
pools:
  - name: old
    desired: 0
    template:
      region: nyc3
      size: s-1vcpu-1gb
      image: debian-13-x64
      container:
        image: 127.0.0.1:1/old:v1
        digest: sha256:52967601c4422f0572f011c2a9ce43fc5b026c63897c61e1b35ae13ea3b3d1d6
        port: 8080
    backend: {hosts: [old.example.com]}
`

// TestUpgradeCommandWithChangedDefaults upgrades a node that has a pool with an old default, certificates that are admins, and a template
// that ignores a protection.
//
//test:schedule alone (one lost request fails it)
//test:tier release
//test:part upgrades
func TestUpgradeCommandWithChangedDefaults(t *testing.T) {
	const changed = "changed default: rollout.max_error_rate of old: "
	previous := program(t, released.Newest().Program("doproxy"))
	u := launchForUpgrade(t, "--program", previous, "--nodes", "1")
	m := u.cluster.machines[0]
	defer u.underLoad()()
	install := func(file, text string) { u.cluster.command(m, text, "sh", "-c", "umask 022; cat >/etc/doproxy/"+file) }
	configure := func(script string) { m.Run("sed", "-i", script, "/etc/doproxy/doproxy.yml") }

	u.must("restore", "--yes", "-f", u.write("old.yml", oldBackup))
	u.must("apply", "--yes", "-f", u.write("strip.yml", "ingress: {strip_proxy_headers: true, reserved_ips: ["+u.cluster.address+"]}\n"))
	u.upgrade(0, changed, nil, "--dry-run")

	install("custom.tmpl", strings.NewReplacer("$.StripProxyHeaders", "false", ".StripProxyHeaders", "false").Replace(haproxy.DefaultTemplate()))
	configure("$a haproxy_template_file: /etc/doproxy/custom.tmpl")
	u.upgrade(1, "the template ignores ingress.strip_proxy_headers", nil, "--dry-run")
	install("custom.tmpl", haproxy.DefaultTemplate())

	// Only an earlier build creates a cluster without roles, so the node's copy of the records stands for one.
	m.Run("sed", "-i", `s/,"has_roles":true//`, "/var/lib/doproxy/inventory.json")
	install("ca.pem", string(testcert.New(&x509.Certificate{IsCA: true, BasicConstraintsValid: true}, nil).CertPEM()))
	configure(`s|^\( *\)auto: true|&\n\1client_ca_file: /etc/doproxy/ca.pem|`)
	u.upgrade(1, "would lose all access", nil)
	u.checkRunning(previous)
	configure(`s|^api:|&\n  roles: {"group:doproxy": admin, "certificate:alice": admin}|`)

	u.upgrade(0, changed, nil)
	u.checkRunning(program(t, "doproxy"))
	if out := u.must("upgrade", "--dry-run"); strings.Contains(out, "changed default") {
		t.Errorf("got changed defaults after the upgrade, want none:\n%s", out)
	}
}
