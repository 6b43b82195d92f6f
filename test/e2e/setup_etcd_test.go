package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
)

// TestSetupOnEtcd checks that only the founder applies its file, until its setup has succeeded.
//
//test:schedule alone (its machines would starve the clusters of other tests)
//test:tier release
//test:part machines
func TestSetupOnEtcd(t *testing.T) {
	t.Parallel()
	etcd := program(t, "etcd")
	n := startMachines(t)
	first, second := n.all[0], n.all[1]
	endpoint := "http://" + first.Addresses[0].String() + ":2379"
	first.Copy(etcd, "/root/etcd")
	first.Run("systemd-run", "/root/etcd", "--data-dir=/root/data", "--listen-client-urls="+endpoint, "--advertise-client-urls="+endpoint)

	const file = "/root/doproxy.yml"
	write := func(m *machinetest.Machine, release string, limit int, more string) {
		text := fmt.Sprintf(`digitalocean: {url: %q, allow_addresses: [198.18.0.0/15], metadata_url: %q}
etcd: {endpoints: [%q]}
limits: {droplets: %d}
pools: [{name: web, min: 0, template: {region: nyc3, size: s-1vcpu-1gb, image: ubuntu-24-04-x64, user_data: "#!/bin/sh\n# %s\n"}}]
`, machine.CloudURL+"/", machine.MetadataURL, endpoint, limit, release)
		if err := os.WriteFile(m.Path(file), []byte(text+more), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(got string, want ...string) {
		t.Helper()
		for _, text := range want {
			if !strings.Contains(got, text) {
				t.Errorf("got %q, want %q in it", got, text)
			}
		}
	}

	write(first, "first-day", 11, "load_balancers: {count: 3, size: s-none}\n")
	said, err := n.doproxy(first, dosim.DefaultToken, "setup", "--api", file)
	if err == nil || !strings.Contains(said, "s-none") {
		t.Fatalf("got %v and %q, want an error about the size", err, said)
	}
	write(first, "first-day", 11, "")
	expect(n.mustRun(first, "", "setup", "--api", file), "run: doproxy setup --api "+file, "--auto-compaction-retention")
	expect(first.Run("doproxy", "backup", "--secrets"), "first-day", "droplets: 11")

	write(first, "later-day", 22, "")
	first.Run("doproxy", "apply", "-f", file)
	for _, m := range []*machinetest.Machine{second, first} {
		write(m, "first-day", 11, "")
		expect(n.mustRun(m, dosim.DefaultToken, "setup", "--api", file), "differs in pool web, the settings", "doproxy apply")
		expect(m.Run("doproxy", "backup", "--secrets"), "later-day", "droplets: 22")
	}

	expect(n.mustRun(second, "", "node", "drain", first.Name, "--force"), "is drained.", "would stop scaling and failover")
	expect(n.mustRun(second, "", "node", "drain", second.Name, "--force"), "safe to restart")
}
