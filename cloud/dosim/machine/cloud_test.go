package machine_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/internal/testutil/poll"
	"github.com/doproxy/doproxy/inventory"
)

// A droplet is a machine from its creation to its end: user data, SSH key, addresses, actions, reserved IP and firewall.
//
//test:tier full (whole machines)
func TestDropletIsMachine(t *testing.T) {
	need.Time(t)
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

	folder := t.TempDir()
	keyFile := filepath.Join(folder, "key")
	hub.Run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", keyFile)
	public, err := os.ReadFile(keyFile + ".pub")
	if err != nil {
		t.Fatal(err)
	}
	key, r, err := cloud.API.Keys.Create(ctx, &godo.KeyCreateRequest{Name: "laptop", PublicKey: string(public)})
	must(r, err)

	// The user data is not ASCII, so it works only in the form in which doproxy sends it.
	account, err := digitalocean.NewAccount(digitalocean.Options{
		Token: digitalocean.StaticToken(dosim.DefaultToken), BaseURL: machine.CloudURL, Transport: cloud.HTTP.Transport,
	})
	must(nil, err)
	created, err := account.CreateDroplet(ctx, "web-1", inventory.Template{
		Region: "nyc3", Size: "s-1vcpu-1gb", Image: "debian-13-x64", SSHKeys: []string{key.Fingerprint},
		UserData: "#cloud-config\n# web — production\npackages: [nginx]\nruncmd:\n- echo made by cloud-init — café >/var/www/html/index.html\n",
	})
	must(nil, err)
	d, m := cloud.Await(int(created.ID))
	public4, err := d.PublicIPv4()
	if err != nil {
		t.Fatal(err)
	}
	answers := func(address, want string) {
		t.Helper()
		if got := get(cloud.HTTP, address); !strings.Contains(got, want) {
			t.Errorf("%s answers %q, want %q", address, got, want)
		}
	}
	answers(public4, "made by cloud-init — café")
	ssh := func(command string) string {
		t.Helper()
		return hub.Run("ssh", "-i", keyFile, "-o", "StrictHostKeyChecking=accept-new", "-o", "UserKnownHostsFile="+folder+"/hosts",
			"-o", "LogLevel=ERROR", "root@"+public4, command)
	}
	if got := ssh("hostname"); got != "web-1" {
		t.Errorf("by SSH the hostname is %q", got)
	}

	reserved, r, err := cloud.API.ReservedIPs.Create(ctx, &godo.ReservedIPCreateRequest{DropletID: d.ID})
	must(r, err)
	eventually(t, "the reserved IP to lead to the droplet", func() bool {
		return strings.Contains(get(cloud.HTTP, reserved.IP), "made by cloud-init")
	})
	if log := m.Run("cat", "/var/log/nginx/access.log"); !strings.Contains(log, machine.HubAddress.String()) {
		t.Errorf("the droplet does not see who asks by the reserved IP: %s", log)
	}
	for path, want := range map[string]string{
		"id": fmt.Sprint(d.ID), "hostname": "web-1", "region": "nyc3", "interfaces/public/0/ipv4/address": public4,
		"reserved_ip/ipv4/ip_address": reserved.IP, "interfaces/public/0/": "anchor_ipv4/\nipv4/\ntype",
	} {
		if got := m.Run("curl", "-sSf", machine.MetadataURL+path); got != want {
			t.Errorf("the metadata service says that %s is %q, not %q", path, got, want)
		}
	}

	anyone := &godo.Sources{Addresses: []string{"0.0.0.0/0", "::/0"}}
	_, r, err = cloud.API.Firewalls.Create(ctx, &godo.FirewallRequest{
		Name: "ssh-only", DropletIDs: []int{d.ID},
		InboundRules: []godo.InboundRule{{Protocol: "tcp", PortRange: "22", Sources: anyone}},
	})
	must(r, err)
	eventually(t, "the firewall to keep HTTP out", func() bool { return get(cloud.HTTP, public4) == "" })

	const booted = "systemctl show --property=UserspaceTimestampMonotonic"
	before := ssh(booted)
	act := func(a *godo.Action, r *godo.Response, err error) {
		t.Helper()
		must(r, err)
		eventually(t, a.Type, func() bool {
			a, r, err = cloud.API.Actions.Get(ctx, a.ID)
			must(r, err)
			return a.Status == "completed"
		})
	}
	act(cloud.API.DropletActions.Reboot(ctx, d.ID))
	if err := m.WaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	if after := ssh(booted); after == before {
		t.Errorf("it has not rebooted: %s", after)
	}
	act(cloud.API.DropletActions.PowerOff(ctx, d.ID))
	if m.IsOn() {
		t.Error("it is on after power_off")
	}
	must(cloud.API.Droplets.Delete(ctx, d.ID))
	eventually(t, "the machine to go", func() bool {
		_, err := os.Stat(m.Path("/etc"))
		return err != nil
	})
}

// get returns what a web server answers, or nothing if it gives no answer.
func get(client *http.Client, address string) string {
	quick := *client
	quick.Timeout = time.Second
	res, err := quick.Get("http://" + address + "/")
	if err != nil {
		return ""
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body)
	return string(body)
}

var eventually = poll.Pace{Interval: 50 * time.Millisecond, Timeout: time.Minute}.Until
