package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/machine"
)

// everythingFile has a cluster use every feature that stores state. The reserved IP and the SSH key come from launch.
const everythingFile = `digitalocean:
  url: ` + machine.CloudURL + `
  metadata_url: ` + machine.MetadataURL + `
  allow_addresses: [198.18.0.0/15]
name_server: 198.18.0.1
limits: {cost_hourly: 1}
notifications:
  webhooks:
    - {name: pager, url: "http://198.18.0.1:9000/hooks/KEY", secret: whsec_YW4gZXhhbXBsZTogbWFrZSB5b3VyIG93biE=}
pools:
  - name: web
    desired: 2
    backend:
      port: 8080
      health_path: /health
      hosts: [www.shop.test]
      routes: [{path: /next, split: true}]
      split: [{pool: api}]
      access:
        - {path: /office, allow: [192.0.2.0/24]}
` + everythingLogin + `
    template:
      region: nyc3
      size: s-1vcpu-1gb
      image: ubuntu-24-04-x64
      user_data: "#cloud-config\npassword: web-secret\n"
      variants: [{name: small}, {name: large, size: s-2vcpu-2gb, user_data: "#cloud-config\npassword: large-secret\n"}]
    policy: {placement: spread}
  - name: api
    desired: 1
    backend: {port: 8080, health_path: /health, hosts: [api.shop.test], request_headers: {Authorization: Bearer api-secret}}
    template: {region: nyc3, size: s-1vcpu-1gb, image: ubuntu-24-04-x64, user_data: "#cloud-config\npassword: api-secret\n"}
  - name: db
    desired: 1
    backend: {port: 8080, tcp_port: 5432, access: [{allow: [0.0.0.0/0, '::/0']}]}
    template: {region: nyc3, size: s-1vcpu-1gb, image: ubuntu-24-04-x64}
`

const everythingLogin = `        - {path: /admin, basic_auth: {alice: "$2b$04$abcdefghijklmnopqrstuu/LVz6MZlItEy42I2juLihZ66HnQx/cy"}} # open sesame`

// everythingIngress is added after the launch, as the guide says. It omits the reserved IP.
const everythingIngress = `ingress:
  dns: [{domain: shop.test, name: www, ttl: 30}]
  settle_after: 1s
  hold_down: 1ms
  https: {directory: %q, directory_ca: %q}
`

var everythingNames = []string{"www.shop.test", "api.shop.test"}

// nextToken is a second DigitalOcean token of the account.
const nextToken = "next-token"

// everything is a launched cluster of whole machines that uses every feature, and the laptop of its operator.
type everything struct {
	*laptop
	ca      *hubCA
	address string // the reserved IP
	token   string // of the API
	events  atomic.Int64
	// section is the text of the docs that commands must come from.
	section string
}

func startEverything(t *testing.T) *everything {
	t.Helper()
	if testing.Short() {
		t.Skip("boots whole machines")
	}
	hub := startHub(t)
	scopes := strings.Fields(documented(t, "docs/configuration.md", launchScopes))
	cloud := hub.StartCloud(dosim.Options{ // without a rate limit, because clients look up DNS records through the API
		BootDelay: time.Second, ListLag: time.Second, GetLag: time.Second,
		LimitedTokens: map[string][]string{launchToken: scopes, nextToken: scopes},
	})
	e := &everything{laptop: &laptop{t: t, hub: hub, cloud: cloud, home: t.TempDir()}}
	_, _, err := cloud.API.Domains.Create(t.Context(), &godo.DomainCreateRequest{Name: "shop.test"})
	e.check(err)
	e.receiveWebhooks()

	withoutLogin := strings.Replace(everythingFile, everythingLogin, "", 1) // the login needs a certificate
	file := e.write("shop.yml", withoutLogin)
	e.must("launch", "--yes", file)
	e.address = e.account()["addresses"][0]
	e.ca = startHubCA(t, hub, e.address, 8*time.Minute)
	ingress := fmt.Sprintf(everythingIngress, e.ca.directory, e.ca.serverPEM)
	e.must("apply", "-f", e.write("shop.yml", withoutLogin+ingress))
	eventually(t, "the site has its certificates", func() error { return e.visit(e.address) })
	e.must("apply", "-f", e.write("shop.yml", everythingFile+ingress))
	e.must("traffic", "web", "api=100", "--force")
	e.must(originCertificate(t, e.write, 1, 365*24*time.Hour)...)
	e.must("protect", "db-0")
	e.addSecrets()
	e.token = strings.TrimSpace(e.output("token", "create", "--name", "ci", "--role", "operator"))
	e.must("certs", "issue", "--name", "alice", "--role", "viewer", "--out", filepath.Join(e.home, "alice"))
	e.awaitServing()
	return e
}

func (e *everything) check(err error) {
	e.t.Helper()
	if err != nil {
		e.t.Fatal(err)
	}
}

// output returns the standard output of a command on the laptop.
func (e *everything) output(args ...string) string {
	e.t.Helper()
	out, err := capture(e.command(e.t.Context(), args...))
	e.check(err)
	return out
}

// capture returns a command's standard output. Its error has all that the command printed.
func capture(cmd *exec.Cmd) (string, error) {
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &out, &errs, time.Second
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("%s: %w\n%s%s", cmd.Args[len(cmd.Args)-1], err, &out, &errs)
	}
	return out.String(), nil
}

// receiveWebhooks counts the events that reach the webhook's secret path.
func (e *everything) receiveWebhooks() {
	l, err := e.hub.Listen(e.t.Context(), "tcp4", machine.HubAddress.String()+":9000")
	e.check(err)
	server := &http.Server{ReadHeaderTimeout: patience, Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); r.URL.Path == "/hooks/KEY" && bytes.Contains(body, []byte(`"https.renewed"`)) {
			e.events.Add(1)
		}
	})}
	go func() { _ = server.Serve(l) }() // until it is closed
	e.t.Cleanup(func() { server.Close() })
}

// balancer is one load balancer.
type balancer struct {
	*machine.Machine
	name, public, private string
	id                    int
}

// balancers returns the load balancers whose droplets exist, by name.
func (e *everything) balancers() (all []balancer) {
	for _, d := range e.cloud.Droplets() {
		if m := e.cloud.Machine(d.ID); m != nil && !d.Deleting {
			all = append(all, balancer{m, d.Name, d.Public, d.Address, d.ID})
		}
	}
	slices.SortFunc(all, func(a, b balancer) int { return strings.Compare(a.name, b.name) })
	return all
}

// holder returns the droplet that has the reserved IP, or zero.
func (e *everything) holder() (droplet int) {
	for _, a := range e.cloud.Assigns() {
		droplet = a.Droplet
	}
	return droplet
}

// byRole returns the load balancers, the holder of the reserved IP first.
func (e *everything) byRole() []balancer {
	all := e.balancers()
	if i := slices.IndexFunc(all, func(b balancer) bool { return b.id == e.holder() }); i > 0 {
		all[0], all[i] = all[i], all[0]
	}
	return all
}

// destroy deletes load balancers at DigitalOcean, with their disks.
func (e *everything) destroy(all ...balancer) {
	e.t.Helper()
	for _, b := range all {
		e.check(b.PowerOff(e.t.Context()))
	}
	for _, b := range all {
		_, err := e.cloud.API.Droplets.Delete(e.t.Context(), b.id)
		e.check(err)
	}
	eventually(e.t, "the droplets are deleted", func() error {
		if slices.ContainsFunc(e.cloud.Droplets(), func(d dosim.DropletView) bool { return d.Deleting }) {
			return errors.New("one is still there")
		}
		return nil
	})
}

// try runs a shell command as root on a load balancer.
func (e *everything) try(b balancer, input, command string) (string, error) {
	ctx, cancel := context.WithTimeout(e.t.Context(), 3*patience)
	defer cancel()
	cmd := b.Command(ctx, "sh", "-ec", "cd /root; "+command)
	cmd.Stdin = strings.NewReader(input)
	return capture(cmd)
}

// sh is try for a command that must succeed. It is for the test's own steps; see root for those of the docs.
func (e *everything) sh(b balancer, command string) string {
	e.t.Helper()
	out, err := e.try(b, "", command)
	if err != nil {
		e.t.Fatalf("%s: %v", b.name, err)
	}
	return strings.TrimSpace(out)
}

// await repeats a command on a load balancer until it succeeds.
func (e *everything) await(b balancer, command string) {
	e.t.Helper()
	eventually(e.t, b.name, func() error {
		_, err := e.try(b, "", command)
		return err
	})
}

// asJSON decodes the output of a doproxy command on a load balancer.
func (e *everything) asJSON(b balancer, command string, into any) error {
	out, err := e.try(b, "", "doproxy "+command+" -o json")
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(out), into)
}

// written returns a command of the docs with values in place of its placeholders, which come in pairs. It fails if the section of the
// docs does not have the command.
func (e *everything) written(command string, placeholders ...string) string {
	e.t.Helper()
	if !strings.Contains(e.section, command) {
		e.t.Fatalf("the docs do not say %q here", command)
	}
	command = strings.NewReplacer(placeholders...).Replace(command)
	e.t.Logf("%s $ %s", time.Now().Format(time.TimeOnly), command)
	return command
}

// root types a command of the docs as root on a load balancer. input is what is pasted.
func (e *everything) root(b balancer, input, command string, placeholders ...string) string {
	e.t.Helper()
	out, err := e.try(b, input+"\n", e.written(command, placeholders...))
	if err != nil {
		e.t.Fatalf("%s: %v", b.name, err)
	}
	return strings.TrimSpace(out)
}

// agree is root for a command that asks: it runs in a terminal, and the answer is yes.
func (e *everything) agree(b balancer, command string, placeholders ...string) {
	e.t.Helper()
	if _, err := e.try(b, "y\n", "script -qec '"+e.written(command, placeholders...)+"' /dev/null"); err != nil {
		e.t.Fatalf("%s: %v", b.name, err)
	}
}

// operator types a command of the docs on the laptop, in a terminal, and answers yes.
func (e *everything) operator(command string, placeholders ...string) string {
	e.t.Helper()
	ctx, cancel := context.WithTimeout(e.t.Context(), 4*patience)
	defer cancel()
	cmd := e.hub.Command(ctx, "script", "-qec", "cd; "+e.written(command, placeholders...), "/dev/null")
	cmd.Env = e.command(ctx).Env
	cmd.Env = append(cmd.Env, "TERM=dumb", "SHELL=/bin/sh", "ETCDCTL_ENDPOINTS="+hubEtcd,
		"PATH="+filepath.Dir(program(e.t, "doproxy"))+":"+os.Getenv("PATH"))
	cmd.Stdin = strings.NewReader("y\n")
	out, err := capture(cmd)
	if err != nil {
		e.t.Fatalf("%s: %v", command, err)
	}
	return out
}

// dump logs the state of a cluster whose test failed.
func (e *everything) dump() {
	for _, b := range e.balancers() {
		if b.IsOn() {
			out, err := e.try(b, "", "set +e; journalctl -u doproxy --no-pager -n 40 -o cat; doproxy status --timeout 5s; "+
				"doproxy https; doproxy store get nodes/"+b.name)
			e.t.Logf("---- %s (%v)\n%s", b.name, err, out)
		}
	}
}
