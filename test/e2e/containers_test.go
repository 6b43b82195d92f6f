package e2e

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/testutil/rerun"
)

const (
	firstReservedIP = "198.18.252.1"
	appPassword     = "correct horse\nbattery staple"
	appText         = " a,b 'c' \"d\" $(e) %h {{ f }} é\n#cloud-config\n"
)

// TestContainers launches the README's first file with HTTPS and a private image. Under load, it then sets a secret, deploys an image
// with a migration, undoes that, and deploys one that crashes and one that fails every request. All use the default rollout settings.
// A worker on Debian 12 is rebooted and stopped. Both pools run consoles. No container can read the user data.
//
//test:schedule alone (one lost request fails it)
func TestContainers(t *testing.T) {
	t.Parallel()
	s := newContainerSite(t)
	container := fmt.Sprintf("image: %q, registry: {username: %s, password_file: %q}", s.push("v1"), registryUser, s.write("password", registryPassword))
	readme := func(container string) string {
		file := documented(t, "README.md", yamlBlock)
		if !strings.Contains(file, "image: nginx") || strings.Count(file, "\n") > 7 {
			t.Fatalf("the README's first file is not a short one with an image:\n%s", file)
		}
		return strings.Replace(file, "image: nginx", container, 1)
	}
	https := fmt.Sprintf("ingress: {https: {names: [%s], directory: %q, directory_ca: %q}}\n", site, s.ca.directory, s.ca.serverPEM)
	// The vendor's script never ends on these droplets, so nothing below may wait for it.
	slowVendor := dosim.Behaviour{VendorDelay: dosim.Duration(time.Hour)}
	if err := s.cloud.Admin.SetBehaviour(t.Context(), dosim.Selector{UserData: "doproxy-container"}, slowVendor); err != nil {
		t.Fatal(err)
	}
	s.write("first.env", "PASSWORD=before-the-first-boot\n")
	s.must("launch", "--yes", "--nodes", "1", s.write("web.yml", simulatorAddress+https+readme(container+", secrets_file: first.env")))
	eventually(t, "the image serves HTTPS", func() error { return s.expect("v1|before-the-first-boot|") })
	visitors := startLoad(t, []node{{Name: site, HTTP: "https://" + site + "/", transport: s.client.Transport}}, 40)
	defer visitors.stop()

	// The secret's rollout supersedes that of the file, which saves a boot.
	web := readme(fmt.Sprintf("%s, release_command: [/app, migrate], env: {TEXT: %q}", container, appText))
	s.must("apply", "--no-wait", "-f", s.write("web.yml", web+`  - name: jobs
    worker: true
    desired: 1
    template: {image: debian-12-x64, container: {`+container+`, entrypoint: [/app], command: [work], memory: 200m, `+leftoverJobs+`}}
`))
	s.must("secret", "set", "web", "-f", s.write("web.env", "PASSWORD='"+appPassword+"'\n"))
	s.mustServe("v1|" + appPassword + "|" + appText)
	s.must("scale", "jobs=1") // waits until it is healthy
	if _, _, err := s.cloud.API.DropletActions.Reboot(t.Context(), s.dropletOf("jobs").ID); err != nil {
		t.Fatal(err)
	}

	ci := s.newCI()
	previous := s.logOnOneDroplet()
	ci.must("deploy", "web", s.push("v2"))
	s.mustServe("v2|" + appPassword + "|" + appText)
	if got := s.reported("v2 "); !slices.Equal(got, []string{"v2 migrate", "v2 serve", "v2 serve"}) {
		rerun.Forbid(t, rerun.ViolatedInvariant)
		t.Errorf("the migration must run once, before the application: %q", got)
	}
	s.checkListeners()
	s.checkMetadataUsers()
	s.checkLogsFollow()
	s.awaitReports(slices.Repeat([]string{"v1 serve stopped"}, 4)...)
	s.checkKeptLog(previous)
	s.checkUndo("v1|" + appPassword + "|" + appText)

	out, _, err := ci.until("", 0, "deploy", "web", s.push("crashing"))
	if err == nil || !strings.Contains(out, "fatal: the database rejects password ***") || strings.Contains(out, "battery") {
		t.Errorf("a crashing image must fail with its own error, and without the secret: %v", err)
	}
	visitors.more(40)
	visitors.end()
	rejection := s.checkRejected(ci)
	s.mustServe("v1|" + appPassword + "|" + appText)
	s.checkCommands("web", "v1"+appPassword, "/app")
	s.checkReachesDroplet("web")

	s.awaitReports("v1 work", "v1 work stopped", "v1 work")
	s.checkCommands("jobs", "v1")
	s.checkReachesDroplet("jobs")
	s.checkLeftovers("jobs")
	s.checkOneOffs(ci)
	s.checkScaleInWaits()
	s.wantIn(s.readStoredLog(out), "fatal: the database rejects password ***")
	s.wantIn(s.readStoredLog(rejection), "relation users does not exist")
	s.awaitReports("v1 work", "v1 work stopped", "v1 work", "v1 work stopped")
	if got := s.reported("user data"); len(got) > 0 {
		rerun.Forbid(t, rerun.ViolatedInvariant)
		t.Errorf("containers reached the metadata service: %q", got)
	}
}

// containerSite is a laptop with a registry, a CA, and a server to which testdata/containerapp reports.
type containerSite struct {
	*laptop
	registry *hubRegistry
	ca       *hubCA
	client   *http.Client

	mu      sync.Mutex
	reports []string
}

func newContainerSite(t *testing.T) *containerSite {
	t.Helper()
	return newContainerSiteWith(t, func(o *dosim.Options) { o.WithdrawnImages = nil })
}

// newContainerSiteWith is newContainerSite with changed options for the simulator.
func newContainerSiteWith(t *testing.T, change func(*dosim.Options)) *containerSite {
	t.Helper()
	s := &containerSite{laptop: newLaptopWith(t, change)}
	s.registry, s.ca = startHubRegistry(t, s.hub), startHubCA(t, s.hub, firstReservedIP, 90*24*time.Hour)
	s.env, s.client = []string{"SSL_CERT_FILE=" + s.registry.certificate}, s.ca.client(firstReservedIP)
	host := machine.HubAddress.String()
	s.hub.AddFile("/etc/resolv.conf", "nameserver "+host+"\n")
	s.hub.Run("curl", "-sSf", "--retry", "5", "--retry-connrefused", "-d", `{"host":"db.example.com","addresses":["`+host+`"]}`, "http://"+host+":8055/add-a")
	listener, err := s.hub.Listen(t.Context(), "tcp4", host+":5432")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		report, _ := io.ReadAll(r.Body)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.reports = append(s.reports, string(report))
	})}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return s
}

func (s *containerSite) push(tag string) string {
	s.t.Helper()
	return s.registry.push(tag, "DATABASE=http://db.example.com:5432/", "SIMULATED_METADATA="+machine.MetadataURL)
}

// newCI returns a machine with only the token of docs/ci-cd.md.
func (s *containerSite) newCI() *laptop {
	s.t.Helper()
	token := s.home + "/ci.token"
	s.must("token", "create", "--name", "ci", "--role", "operator", "--pool", "web", "--allow-apply", "--output-file", token)
	return &laptop{t: s.t, hub: s.hub, home: s.t.TempDir(), env: []string{
		"DIGITALOCEAN_ACCESS_TOKEN=", "DOPROXY_SERVER=" + firstReservedIP + ":7475", "DOPROXY_API_TOKEN=" + s.hub.Run("cat", token),
		"DOPROXY_CA_FILE=" + s.write("ca.crt", s.must("certs", "authority")),
	}}
}

func (s *containerSite) expect(want string) error {
	response, err := s.client.Get("https://" + site)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if got, _ := io.ReadAll(response.Body); string(got) != want {
		return fmt.Errorf("the site responds %q, want %q", got, want)
	}
	return nil
}

func (s *containerSite) mustServe(want string) {
	s.t.Helper()
	for range 10 {
		if err := s.expect(want); err != nil {
			s.t.Fatal(err)
		}
	}
}

// reported returns the containers' reports that contain a text, oldest first.
func (s *containerSite) reported(text string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.reports), func(r string) bool { return !strings.Contains(r, text) })
}

func (s *containerSite) awaitReports(want ...string) {
	s.t.Helper()
	eventually(s.t, "the container reports", func() error {
		if got := s.reported(want[0]); !slices.Equal(got, want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

// dropletOf returns a pool's newest droplet.
func (s *containerSite) dropletOf(pool string) (newest dosim.DropletView) {
	for _, d := range s.cloud.Droplets() {
		if strings.HasPrefix(d.Name, pool+"-") && d.ID > newest.ID {
			newest = d
		}
	}
	return newest
}

// checkUndo rolls back the second rollout. The kept droplets' containers must have stopped.
func (s *containerSite) checkUndo(want string) {
	s.t.Helper()
	newest, began := s.dropletOf("web"), time.Now()
	s.must("rollout", "undo", "web", "--no-wait")
	for same := 0; same < 20; same++ {
		if err := s.expect(want); err != nil && time.Since(began) > patience {
			s.t.Fatal(err)
		} else if err != nil {
			same = 0
			time.Sleep(50 * time.Millisecond)
		}
	}
	s.t.Logf("only the previous release responds %s after undo", time.Since(began))
	s.must("rollout", "status", "web", "--watch")
	s.awaitReports("v2 serve stopped", "v2 serve stopped")
	if d := s.dropletOf("web"); d.ID > newest.ID {
		s.t.Errorf("the rollback created %s", d.Name)
	}
}

// checkRejected deploys an image that passes its health check, and responds with 500 to every client. It returns the output.
func (s *containerSite) checkRejected(ci *laptop) string {
	s.t.Helper()
	visitors := startLoad(s.t, []node{{Name: site, HTTP: "https://" + site + "/", transport: s.client.Transport}}, 40)
	defer visitors.stop()
	stopped := len(s.reported("v1 serve stopped"))
	out, _, err := ci.until("", 0, "deploy", "web", s.push("failing"))
	if err == nil || !strings.Contains(out, "rolled back") || !strings.Contains(out, "relation users does not exist") {
		s.t.Fatalf("a failing image must be rolled back, with its log: %v", err)
	}
	s.awaitReports("failing serve stopped", "failing serve stopped")
	failed := visitors.failed.Load()
	s.t.Logf("the failing image cost %d of %d requests", failed, visitors.sent.Load())
	if visitors.more(40); visitors.failed.Load() > failed || len(s.reported("v1 serve stopped")) > stopped {
		s.t.Errorf("requests still fail, or a good container was stopped: %q", s.reported("serve"))
	}
	return out
}

// checkMetadataUsers requests the user data, which has the secrets, from the simulator's metadata service.
func (s *containerSite) checkMetadataUsers() {
	s.t.Helper()
	m := s.cloud.Machine(s.dropletOf("web").ID)
	const url = machine.MetadataURL + "user-data"
	for user, want := range map[string]bool{"root": true, "do-agent": true, "nobody": false} {
		err := m.Command(s.t.Context(), "runuser", "-u", user, "--", "curl", "-fs", "--max-time", "30", url).Run()
		if got := err == nil; got != want {
			s.t.Errorf("user %s got the user data: %t (%v), want %t", user, got, err, want)
		}
	}
}

// checkListeners connects from the droplet itself, so that no cloud firewall hides a public port.
func (s *containerSite) checkListeners() {
	s.t.Helper()
	d, _, err := s.cloud.API.Droplets.Get(s.t.Context(), s.dropletOf("web").ID)
	if err != nil {
		s.t.Fatal(err)
	}
	m := s.cloud.Machine(d.ID)
	for _, network := range d.Networks.V4 {
		for _, port := range []int{80, unit.Port} {
			err := m.Command(s.t.Context(), "curl", "-s", "--max-time", "30", fmt.Sprint(network.IPAddress, ":", port)).Run()
			if (err == nil) != (network.Type == "private") {
				s.t.Errorf("port %d of the %s address: %v", port, network.Type, err)
			}
		}
	}
}

// checkLogsFollow has the application log a line after `logs -f` has printed an earlier one.
func (s *containerSite) checkLogsFollow() {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	cmd := s.command(ctx, "logs", "--app", "--pool", "web", "-f")
	cmd.Stderr = s.t.Output()
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { cancel(); _ = cmd.Wait() }()
	lines := bufio.NewScanner(out)
	for _, path := range []string{"/first", "/second"} {
		if err := post(s.client, "https://"+site+path); err != nil {
			s.t.Fatal(err)
		}
		for !strings.HasSuffix(lines.Text(), path+" with ***") {
			if !lines.Scan() {
				s.t.Fatalf("logs -f ended without the line for %s", path)
			}
			s.t.Log(lines.Text())
		}
	}
}
