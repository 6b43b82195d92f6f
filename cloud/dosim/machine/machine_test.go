package machine_test

import (
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
)

//test:tier full (whole machines)
func TestMachines(t *testing.T) {
	if testing.Short() {
		t.Skip("it boots machines")
	}
	t.Parallel()
	hub := machinetest.Start(t)
	all := hub.Boot(machine.Spec{Name: "lb-1", Suite: machine.Debian13}, machine.Spec{Name: "lb-2", Suite: machine.Debian13},
		machine.Spec{Name: "lb-3"})
	for i, suite := range []string{machine.Debian13, machine.Debian13, machine.Debian12} {
		m := all[i]
		if got := m.Run("sh", "-c", `. /etc/os-release; echo "$(hostname) $VERSION_CODENAME"`); got != m.Name+" "+suite {
			t.Errorf("%s is %s", m.Name, got)
		}
		m.Run("grep", "holds apt's locks", "/var/log/cloud-init-output.log")
		for _, o := range all {
			m.Run("ping", "-c1", "-W5", o.Addresses[0].String())
		}
		if out, err := m.Command(t.Context(), "ip", "route", "get", "192.0.2.1").CombinedOutput(); err == nil {
			t.Errorf("a route leads out of %s: %s", m.Name, out)
		}
	}
	for m, version := range map[*machinetest.Machine]string{all[1]: "3.0.", all[2]: "2.6."} {
		m.Run("apt-get", "install", "-y", "haproxy", "nginx")
		if got := m.Run("haproxy", "-v"); !strings.HasPrefix(got, "HAProxy version "+version) {
			t.Errorf("%s has %s, want version %sx", m.Name, got, version)
		}
		if page := hub.Run("curl", "-sS", "http://"+m.Addresses[0].String()); !strings.Contains(page, "nginx") {
			t.Errorf("nginx of %s answers %q", m.Name, page)
		}
	}
}
