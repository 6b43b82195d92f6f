package dosim_test

import (
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
)

const lagKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIIiYzGLXXTJBpxsFXnXbsBdmGKEl5ZxsGlMk8b3HhJ5x test"

// createAll creates one resource of each kind, and returns requests that name them.
func createAll(w *world) map[string]func() error {
	ctx, api := w.t.Context(), w.api
	d, response, err := api.Droplets.Create(ctx, request("web-1"))
	w.must(err)
	key, _, err := api.Keys.Create(ctx, &godo.KeyCreateRequest{Name: "k", PublicKey: lagKey})
	w.must(err)
	_, _, err = api.Tags.Create(ctx, &godo.TagCreateRequest{Name: "lb"})
	w.must(err)
	rules := []godo.InboundRule{{Protocol: "tcp", PortRange: "80", Sources: &godo.Sources{Addresses: []string{"::/0"}}}}
	f, _, err := api.Firewalls.Create(ctx, &godo.FirewallRequest{Name: "lb", InboundRules: rules})
	w.must(err)
	ip, _, err := api.ReservedIPs.Create(ctx, &godo.ReservedIPCreateRequest{Region: "nyc3"})
	w.must(err)
	_, _, err = api.Domains.Create(ctx, &godo.DomainCreateRequest{Name: "example.com"})
	w.must(err)
	record, _, err := api.Domains.CreateRecord(ctx, "example.com", &godo.DomainRecordEditRequest{Type: "A", Name: "www", Data: "192.0.2.1"})
	w.must(err)
	errorOf := func(_ any, _ *godo.Response, err error) error { return err }
	return map[string]func() error{
		"droplet":     func() error { return errorOf(api.Droplets.Get(ctx, d.ID)) },
		"action":      func() error { return errorOf(api.Actions.Get(ctx, response.Links.Actions[0].ID)) },
		"key":         func() error { return errorOf(api.Keys.GetByFingerprint(ctx, key.Fingerprint)) },
		"tag":         func() error { return errorOf(api.Tags.Get(ctx, "lb")) },
		"firewall":    func() error { return errorOf(api.Firewalls.Get(ctx, f.ID)) },
		"reserved IP": func() error { return errorOf(api.ReservedIPs.Get(ctx, ip.IP)) },
		"record":      func() error { return errorOf(api.Domains.Record(ctx, "example.com", record.ID)) },
	}
}

func TestGetLag(t *testing.T) {
	for kind, get := range createAll(start(t, dosim.Options{GetLag: time.Hour})) {
		t.Run(kind, func(t *testing.T) { refused(t, get(), 404, "") })
	}
	w := start(t, dosim.Options{GetLag: 20 * time.Millisecond})
	for kind, get := range createAll(w) {
		w.await("the "+kind+" to be found", func() bool { return get() == nil })
	}
}

func TestRootPasswordWithoutKey(t *testing.T) {
	w := start(t, dosim.Options{})
	key, _, err := w.api.Keys.Create(t.Context(), &godo.KeyCreateRequest{Name: "k", PublicKey: lagKey})
	w.must(err)
	r := request("with")
	r.SSHKeys = []godo.DropletCreateSSHKey{{Fingerprint: key.Fingerprint}}
	d, _, err := w.api.Droplets.Create(t.Context(), r)
	w.must(err)
	if v := w.view(d.ID); v.RootPasswordExpired || len(v.SSHKeys) != 1 || v.SSHKeys[0] != key.ID {
		t.Errorf("with a key: %+v", v)
	}
	if v := w.view(w.create("without").ID); !v.RootPasswordExpired {
		t.Errorf("without a key: %+v", v)
	}
}
