package inventory

import "github.com/doproxy/doproxy/internal/model/lazyregexp"

// statusUnitPort is where container droplets serve their status.
const statusUnitPort = 7439

// unsupportedHost matches DigitalOcean's images that lack apt or podman 4. Other images, such as snapshots, may be based on anything.
var unsupportedHost = lazyregexp.New(`^(almalinux|centos|fedora|rockylinux|debian-1[01]|ubuntu-(18|20|22))-.*x64$`)

// checkContainerHost rejects droplets that could not run a container, or on which nodes could not reach it.
func (all *violations) checkContainerHost(s *PoolSpec) {
	const useDebian = "cannot run template.container: use Debian 12 or later, or Ubuntu 24.04 or later"
	t, b := &s.Template, &s.Backend
	all.check(!unsupportedHost.MatchString(t.Image), "template.image", t.Image, useDebian)
	for i := range t.Variants {
		all.check(!unsupportedHost.MatchString(t.Variants[i].Image), VariantField(i, "template.image"), t.Variants[i].Image, useDebian)
	}
	all.check(t.Container.Port != statusUnitPort, "template.container.port", t.Container.Port,
		"is used by the droplet's status unit: choose another port")
	all.check(!b.UsesPublicAddresses() && RemoteViolation(t, b) == nil, "backend.remote_address", b.RemoteAddress,
		"must be private, because containers listen only on private addresses: set it, and peer the VPCs of different regions")
}
