package https_test

import "testing"

func TestSchemeOfURLFollowsCertificate(t *testing.T) {
	run(t, 1, func(c *cluster) {
		const hosts = "hosts: [shop.example.com]"
		c.applySite("custom_only: true, plain_http: [shop.example.com]", hosts)
		c.expectText("url: web: http://"+shop, c.output("status"))

		c.applySite("", hosts)
		c.expectText("url: web: https://"+shop, c.output("status"))

		c.change("https", "add", c.issue(own{names: []string{wildcard}, life: 90 * day}))
		c.applySite("names: [example.org]", hosts)
		c.expectText("url: web: https://"+shop, c.output("status"))
	})
}
