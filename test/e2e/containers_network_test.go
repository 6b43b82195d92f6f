package e2e

import (
	"testing"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/internal/container/unit"
)

// TestWorkerKeepsItsNetworkAfterOneOff runs a one-off container beside a worker on Debian 12, whose bridge takes the lowest MAC address of
// its ports. The worker learns the one-off container's address as its gateway's, and must still reach its database after that one exits.
//
//test:schedule alone (its machine would starve the clusters of other tests)
func TestWorkerKeepsItsNetworkAfterOneOff(t *testing.T) {
	const (
		oneOffPort = "veth1" // the worker has veth0
		lowestMAC  = "02:00:00:00:00:01"
	)
	s := newContainerSite(t)
	config := unit.Config{
		Token: "the-token", Name: "app", Image: s.push("v1"), Username: registryUser, Password: registryPassword,
		Command: []string{"/app", "work"}, IsWorker: true,
	}
	created, _, err := s.cloud.API.Droplets.Create(t.Context(), &godo.DropletCreateRequest{
		Name: "jobs-0", Region: "nyc3", Size: "s-1vcpu-1gb", Image: godo.DropletCreateImage{Slug: "debian-12-x64"}, UserData: config.UserData(),
	})
	if err != nil {
		t.Fatal(err)
	}
	s.awaitReports("v1 work")
	_, m := s.cloud.Await(created.ID)
	inWorkerNetwork := `nsenter --net --target "$(cat /run/doproxy-container/app)" `
	pingDatabase := func(when string) {
		t.Helper()
		// A client that retries would only be slow, so a single packet must arrive.
		out, err := m.Command(t.Context(), "sh", "-c", inWorkerNetwork+"ping -c 1 -W 10 "+machine.HubAddress.String()).CombinedOutput()
		if err != nil {
			t.Fatalf("the worker cannot reach its database %s: %v\n%s", when, err, out)
		}
	}

	m.Run("systemd-run", "--unit=one-off", "--property=KillMode=mixed", "sh", "/run/doproxy-container/run.sh", "/app", "idle")
	s.awaitReports("v1 idle")
	m.Run("ip", "link", "set", oneOffPort, "address", lowestMAC)
	m.Run("sh", "-c", inWorkerNetwork+"ip neighbour flush all")
	pingDatabase("beside a one-off container")

	m.Run("systemctl", "stop", "one-off") // waits until the container is removed
	m.Run("test", "!", "-e", "/sys/class/net/"+oneOffPort)
	pingDatabase("after a one-off container has exited")
}
