package e2e

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const maintenancePool = `name: shop
min: 0
template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}
backend: {port: 8080, hosts: [shop.test], maintenance: {page: back soon}}
`

// expectMaintenancePage checks, without retrying, whether each node serves the page of maintenancePool.
func (c *cluster) expectMaintenancePage(step string, want bool) {
	c.t.Helper()
	for _, n := range c.Nodes {
		req, _ := http.NewRequestWithContext(c.t.Context(), http.MethodGet, n.HTTP, nil)
		req.Host, req.Close = "shop.test", true
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			c.t.Fatal(err)
		}
		body, _ := io.ReadAll(res.Body)
		res.Body.Close()
		if got := res.StatusCode == http.StatusServiceUnavailable && strings.Contains(string(body), "back soon"); got != want {
			c.t.Errorf("%s: %s responded with %d %q, want the maintenance page: %t", step, n.Name, res.StatusCode, body, want)
		}
	}
}

func TestMaintenanceCommand(t *testing.T) {
	t.Parallel()
	c := start(t)
	file, backup := filepath.Join(c.dir, "shop.yml"), filepath.Join(c.dir, "backup.yml")
	if err := os.WriteFile(file, []byte(maintenancePool), 0o600); err != nil {
		t.Fatal(err)
	}
	c.ok(0, "apply", "-f", file)
	c.ok(0, "scale", "shop=1")

	t.Log(c.ok(0, "maintenance", "on", "shop"), c.ok(0, "status"))
	c.expectMaintenancePage("on", true)
	t.Log(c.ok(0, "apply", "-f", file))
	c.expectMaintenancePage("apply", true)

	c.killed(1)
	c.restart(1)
	eventually(t, "the agent is back", func() error { _, err := c.status(1); return err })
	c.ok(1, "maintenance", "on", "shop")
	c.expectMaintenancePage("restart", true)

	c.ok(0, "backup", "--secrets", "-f", backup)
	t.Log(c.ok(0, "maintenance", "off", "shop"))
	c.expectMaintenancePage("off", false)
	c.ok(0, "restore", "--yes", "-f", backup)
	c.expectMaintenancePage("restore after off", false)

	c.ok(0, "scale", "shop=0")
	c.ok(0, "pool", "delete", "shop", "--yes")
	t.Log(c.ok(0, "restore", "--yes", "-f", backup))
	c.expectMaintenancePage("restore of the lost pool", true)
}
