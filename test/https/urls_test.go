package https_test

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

func TestSchemeOfURLFollowsCertificate(t *testing.T) {
	run(t, 1, func(c *cluster) {
		const hosts = "hosts: [shop.example.com]"
		c.applySite("custom_only: true, plain_http: [shop.example.com]", hosts)
		c.expectText("url: web: http://"+shop, c.output("status"))

		c.applySite("", hosts)
		c.expectText("url: web: https://"+shop, c.output("status"))

		c.change("https", "add", replacing, c.issue(own{names: []string{wildcard}, life: 90 * day}))
		c.applySite("names: [example.org]", hosts)
		c.expectText("url: web: https://"+shop, c.output("status"))
	})
}

func TestURLHidesHostsOfOtherPools(t *testing.T) {
	const template = "template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}"
	for name, test := range map[string]struct{ listed, backend string }{
		"host":           {"hidden.example.org", "hosts: [hidden.example.org]"},
		"upper case":     {"HIDDEN.example.org", "hosts: [hidden.example.org]"},
		"redirect":       {"hidden.example.org", "hosts: [example.org], redirect_hosts: [hidden.example.org]"},
		"route":          {"hidden.example.org", "routes: [{host: hidden.example.org, path: /api}]"},
		"below wildcard": {"hidden.example.org", "hosts: ['*.example.org']"},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, 1, func(c *cluster) {
				// Without hosts of its own, web gets the first listed name that no other pool has.
				c.Doproxy("apply", "--no-wait", "-f", c.write(fmt.Sprintf(`ingress: {https: {directory: %q, names: [%s, %s]}}
pools: [{name: web, %s}, {name: other, min: 0, %[4]s, backend: {%s}}]`, first, test.listed, shop, template, test.backend)))
				token := filepath.Join(t.TempDir(), "token")
				c.Doproxy("token", "create", "--name", "ci", "--role", "viewer", "--pool", "web", "--output-file", token)

				type pool struct{ URL string }
				var status struct{ Pools []pool }
				out, _, _ := c.Try("status", "-o", "json", "--token-file", token)
				c.must(json.Unmarshal([]byte(out), &status))
				if len(status.Pools) != 1 || !strings.HasPrefix(status.Pools[0].URL, "https://"+shop) {
					t.Errorf("got the pools %+v, want only one, at https://%s", status.Pools, shop)
				}
			})
		})
	}
}
