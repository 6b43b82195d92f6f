package digitalocean

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
)

const publicKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIIiYzGLXXTJBpxsFXnXbsBdmGKEl5ZxsGlMk8b3HhJ5x test"

// TestAccount makes what load balancers need, and removes it. Every request is held against DigitalOcean's OpenAPI document, and the
// token has no more scopes than the documentation lists.
func TestAccount(t *testing.T) {
	const token = "limited"
	scopes := slices.Concat(LeastScopes(), LaunchScopes())
	sim := newSimulator(t, dosim.Options{LimitedTokens: map[string][]string{token: scopes}})
	a, err := NewAccount(Options{Token: StaticToken(token), BaseURL: sim.URL, Transport: sim.transport})
	if err != nil {
		t.Fatal(err)
	}
	ctx, must := t.Context(), func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	const tag = "doproxy-lb:prod"
	must(a.CreateTag(ctx, tag))
	must(a.CreateTag(ctx, tag))
	must(a.AddSSHKey(ctx, "prod", publicKey))
	if err := a.AddSSHKey(ctx, "prod", publicKey); !IsRefused(err, http.StatusUnprocessableEntity) {
		t.Errorf("the same key again: %v", err)
	}
	keys, err := a.SSHKeys(ctx)
	must(err)

	want := Firewall{Name: "prod", Tag: tag, Rules: []FirewallRule{
		{Protocol: "tcp", Ports: "80", From: []string{"0.0.0.0/0", "::/0"}},
		{Protocol: "tcp", Ports: "all", FromTag: tag}, {Protocol: "icmp", From: []string{"192.0.2.0/24"}},
	}}
	must(a.SetFirewall(ctx, want))
	if err := a.SetFirewall(ctx, want); !IsRefused(err, http.StatusConflict) {
		t.Errorf("the same firewall again: %v", err)
	}
	firewalls, err := a.Firewalls(ctx)
	must(err)
	want.ID = firewalls[0].ID
	if !reflect.DeepEqual(firewalls, []Firewall{want}) {
		t.Errorf("%+v", firewalls)
	}
	want.Rules = want.Rules[:1]
	must(a.SetFirewall(ctx, want))
	if firewalls, err = a.Firewalls(ctx); err != nil || !reflect.DeepEqual(firewalls, []Firewall{want}) {
		t.Errorf("%+v, %v", firewalls, err)
	}

	template := inventory.Template{Region: "nyc3", Size: "s-1vcpu-1gb", Image: "debian-12-x64", UserData: "#cloud-config\n", Tags: []string{tag}}
	for fingerprint := range keys {
		template.SSHKeys = []string{fingerprint}
	}
	d, err := a.CreateDroplet(ctx, "prod-lb-1", template)
	must(err)
	if all, err := a.Tagged(ctx, tag); err != nil || len(all) != 1 || all[0].ID != d.ID || !slices.Equal(all[0].Tags, []string{tag}) {
		t.Errorf("%+v, %v", all, err)
	}
	if tags, err := a.Tags(ctx); err != nil || tags[tag] != 1 {
		t.Errorf("%v, %v", tags, err)
	}

	address, err := a.Reserve(ctx, d.ID)
	must(err)
	if _, err := a.Reserve(ctx, d.ID); !IsRefused(err, http.StatusUnprocessableEntity) {
		t.Errorf("a second address for the droplet: %v", err)
	}
	if all, err := a.ReservedIPs(ctx); err != nil || len(all) != 1 || all[0].Address != address || all[0].Droplet != d.ID {
		t.Errorf("%+v, %v", all, err)
	}

	remove := map[string]func() error{
		"droplet":  func() error { return a.DeleteDroplet(ctx, d.ID) },
		"address":  func() error { return a.Release(ctx, address) },
		"firewall": func() error { return a.DeleteFirewall(ctx, want.ID) },
		"key":      func() error { return a.DeleteSSHKey(ctx, template.SSHKeys[0]) },
		"tag":      func() error { return a.DeleteTag(ctx, tag) },
	}
	for what, f := range remove {
		must(f())
		if err := f(); !errors.Is(err, cloud.ErrNotFound) {
			t.Errorf("%s: removed again: %v", what, err)
		}
	}
}

// TestFirewallPortsHaveOneSpelling: DigitalOcean documents only "0" for all ports.
func TestFirewallPortsHaveOneSpelling(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if got := strings.Count(string(body), `"ports":"0"`); got != 4 {
			t.Errorf(`got %d rules with the ports "0", want 4: %s`, got, body)
		}
		io.WriteString(w, "{}")
	}))
	defer server.Close()
	a, err := NewAccount(Options{Token: StaticToken("token"), BaseURL: server.URL, Transport: server.Client().Transport})
	if err != nil {
		t.Fatal(err)
	}
	if err := a.SetFirewall(t.Context(), Firewall{Name: "lb", Rules: []FirewallRule{{Protocol: "tcp", Ports: "all", FromTag: "lb"}}}); err != nil {
		t.Fatal(err)
	}
}
