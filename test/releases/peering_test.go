package releases_test

import (
	"strings"
	"testing"
)

// TestMissingPeeringRoutes: the pool says that the VPCs are peered, but the load balancer's packets do not arrive.
//
//test:tier core
func TestMissingPeeringRoutes(t *testing.T) {
	const fix = "systemd-networkd"
	for name, template := range map[string]string{"container": "container: {image: shop}", "image": "size: s-1vcpu-1gb, image: debian-13-x64"} {
		t.Run(name, func(t *testing.T) {
			runFirstFile(t, func(f firstFile) {
				file := func(backend string) string {
					return f.file("{name: shop, min: 1, backend: {hosts: [shop.test], " + backend + "}, template: {region: fra1, " + template + "}}")
				}
				f.prints(1, fix, "apply", file(""), "--dry-run")

				if out, errs, _ := f.Try("apply", file("remote_address: private"), "--timeout", "2m"); !strings.Contains(out+errs, fix) {
					f.t.Errorf("got %s%s, want %q in it", out, errs, fix)
				}
				if got := f.Doproxy("status"); !strings.Contains(got, fix) {
					f.t.Errorf("got the status %s, want %q in it", got, fix)
				}
			})
		})
	}
}
