package machine_test

import (
	"errors"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/digitalocean/godo"
	"golang.org/x/sys/unix"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
)

// Firewalls go by tags in both directions, a reserved IP moves and can be asked by its own holder, and a rebuilt droplet is
// a new machine at the old addresses.
//
//test:tier full (whole machines)
func TestTrafficBetweenDroplets(t *testing.T) {
	if testing.Short() {
		t.Skip("it boots machines")
	}
	t.Parallel()
	hub := machinetest.Start(t)
	cloud := hub.StartCloud(dosim.Options{})
	ctx := t.Context()
	must := func(_ *godo.Response, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"lb", "web"} {
		_, r, err := cloud.API.Droplets.Create(ctx, &godo.DropletCreateRequest{
			Name: name, Region: "nyc3", Size: "s-1vcpu-1gb", Image: godo.DropletCreateImage{Slug: "debian-13-x64"}, Tags: []string{name},
			UserData: "#!/bin/sh\nsystemd-run --working-directory=/etc python3 -m http.server 80\n",
		})
		must(r, err)
	}
	lbDroplet, lb := cloud.Await(300000001)
	webDroplet, web := cloud.Await(300000002)
	// asks reports whose server answers at an address: it gives the hostname.
	asks := func(m *machinetest.Machine, address string) string {
		out, _ := m.Command(ctx, "curl", "-sS", "--max-time", "2", "http://"+address+"/hostname").Output() // no answer is one, too
		return strings.TrimSpace(string(out))
	}
	private := func(d *godo.Droplet) string {
		a, err := d.PrivateIPv4()
		must(nil, err)
		return a
	}
	eventually(t, "both to answer", func() bool {
		return asks(lb, private(webDroplet)) == "web" && asks(web, private(lbDroplet)) == "lb"
	})

	far, r, err := cloud.API.Droplets.Create(ctx, &godo.DropletCreateRequest{
		Name: "far", Region: "fra1", Size: "s-1vcpu-1gb", Image: godo.DropletCreateImage{Slug: "ubuntu-24-04-x64"},
	})
	must(r, err)
	addresses := cloud.Droplets()[2]
	eventually(t, "another region to respond only at its public address", func() bool {
		return asks(lb, addresses.Public+":8080") != "" && asks(lb, addresses.Address+":8080") == ""
	})
	_, r, err = cloud.API.VPCs.CreateVPCPeeringByVPCID(ctx, far.VPCUUID, &godo.VPCPeeringCreateRequestByVPCID{Name: "far", VPCID: lbDroplet.VPCUUID})
	must(r, err)
	eventually(t, "a peered region to respond", func() bool { return asks(lb, addresses.Address+":8080") != "" })

	if out := lb.Run("chage", "--list", "root"); !strings.Contains(out, "password must be changed") {
		t.Errorf("a droplet without an SSH key has no expired root password:\n%s", out)
	}

	reserved, r, err := cloud.API.ReservedIPs.Create(ctx, &godo.ReservedIPCreateRequest{DropletID: lbDroplet.ID})
	must(r, err)
	eventually(t, "the reserved IP to lead to lb, also from itself", func() bool {
		return asks(web, reserved.IP) == "lb" && asks(lb, reserved.IP) == "lb"
	})
	_, r, err = cloud.API.ReservedIPActions.Assign(ctx, reserved.IP, webDroplet.ID)
	must(r, err)
	eventually(t, "the reserved IP to lead to web", func() bool { return asks(lb, reserved.IP) == "web" })

	// As is usual: web takes requests from load balancers alone, and begins no connections.
	_, r, err = cloud.API.Firewalls.Create(ctx, &godo.FirewallRequest{
		Name: "web", Tags: []string{"web"},
		InboundRules: []godo.InboundRule{{Protocol: "tcp", PortRange: "80", Sources: &godo.Sources{Tags: []string{"lb"}}}},
	})
	must(r, err)
	eventually(t, "the firewall", func() bool { return asks(web, private(lbDroplet)) == "" })
	if asks(lb, private(webDroplet)) != "web" || get(cloud.HTTP, private(webDroplet)) != "" {
		t.Error("web must answer lb, and nobody else")
	}
	if got := web.Run("curl", "-sS", machine.MetadataURL+"hostname"); got != "web" {
		t.Errorf("behind the firewall the metadata service answers %q", got)
	}

	a, r, err := cloud.API.DropletActions.RebuildByImageSlug(ctx, lbDroplet.ID, "debian-12-x64")
	must(r, err)
	eventually(t, "rebuild", func() bool {
		a, r, err = cloud.API.Actions.Get(ctx, a.ID)
		must(r, err)
		return a.Status == "completed"
	})
	if got := lb.Run("grep", "VERSION_CODENAME", "/etc/os-release"); !strings.Contains(got, machine.Debian12) {
		t.Errorf("rebuilt it has %s", got)
	}
	eventually(t, "the new machine to answer", func() bool { return get(cloud.HTTP, private(lbDroplet)) != "" })
}

// A client that got no response from a reserved IP, to a connection or to a request, reaches its next holder even from the same source port.
//
//test:tier full (whole machines)
func TestReservedIPForgetsLostHolder(t *testing.T) {
	if testing.Short() {
		t.Skip("it boots machines")
	}
	t.Parallel()
	hub := machinetest.Start(t)
	cloud := hub.StartCloud(dosim.Options{})
	ctx := t.Context()
	create := func(name string) (*godo.Droplet, *machinetest.Machine) {
		return cloud.Create(&godo.DropletCreateRequest{
			Name: name, Region: "nyc3", Size: "s-1vcpu-1gb", Image: godo.DropletCreateImage{Slug: "debian-13-x64"},
			UserData: "#!/bin/sh\nsystemd-run --working-directory=/etc python3 -m http.server 80\n",
		})
	}
	lostDroplet, lost := create("lost")
	nextDroplet, _ := create("next")
	reserved, _, err := cloud.API.ReservedIPs.Create(ctx, &godo.ReservedIPCreateRequest{DropletID: lostDroplet.ID})
	if err != nil {
		t.Fatal(err)
	}
	askFromPort := func(port, seconds string) (output string, exitCode int) {
		curl := hub.Command(ctx, "curl", "-sS", "--local-port", port, "--max-time", seconds, "http://"+reserved.IP+"/hostname")
		out, _ := curl.CombinedOutput() // the exit code has the result
		return strings.TrimSpace(string(out)), curl.ProcessState.ExitCode()
	}
	eventually(t, "the first holder to respond", func() bool { return get(cloud.HTTP, reserved.IP) != "" })
	open, err := hub.Dial(ctx, "tcp4", reserved.IP+":80")
	if err != nil {
		t.Fatal(err)
	}
	_, requestPort, _ := net.SplitHostPort(open.LocalAddr().String())

	const curlTimedOut, connectPort = 28, "20000"
	lost.Run("ip", "route", "add", "blackhole", machine.HubAddress.String(), "table", "local") // it stops responding
	sendUntilTimeout(t, open)
	if got, code := askFromPort(connectPort, "1"); code != curlTimedOut {
		t.Fatalf("from the lost holder: got %q and exit code %d, want a timeout", got, code)
	}
	if _, _, err := cloud.API.ReservedIPActions.Assign(ctx, reserved.IP, nextDroplet.ID); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the next holder to respond", func() bool { return get(cloud.HTTP, reserved.IP) != "" })

	for _, port := range []string{connectPort, requestPort} {
		if got, _ := askFromPort(port, "20"); got != nextDroplet.Name {
			t.Errorf("after the move, from port %s: got %q, want %q", port, got, nextDroplet.Name)
		}
	}
}

// sendUntilTimeout sends data that is never acknowledged. The kernel then drops the connection without a FIN or a reset.
func sendUntilTimeout(t *testing.T, conn net.Conn) {
	t.Helper()
	defer conn.Close()

	socket, err := conn.(syscall.Conn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	const milliseconds = 500
	var optionErr error
	err = socket.Control(func(fd uintptr) {
		optionErr = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, milliseconds)
	})
	if err := errors.Join(err, optionErr); err != nil {
		t.Fatal(err)
	}

	if _, err := io.WriteString(conn, "GET / HTTP/1.0\r\n"); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(conn); !errors.Is(err, syscall.ETIMEDOUT) {
		t.Fatalf("from the lost holder: got %v, want a timeout", err)
	}
}
