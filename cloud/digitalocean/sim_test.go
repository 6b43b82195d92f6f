package digitalocean

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
)

// TestAgainstTheSimulator goes through a droplet's life. Every request is held
// against DigitalOcean's OpenAPI document.
func TestAgainstTheSimulator(t *testing.T) {
	sim := newSimulator(t, dosim.Options{})
	c, other := sim.client("c1", dosim.DefaultToken), sim.client("c2", dosim.DefaultToken)

	ctx := t.Context()
	template := inventory.Template{Region: "nyc3", Size: "s-1vcpu-1gb", Image: "ubuntu-24-04-x64", Monitoring: true, UserData: "#!/bin/sh", Tags: []string{"team:a"}}
	request := cloud.CreateRequest{Pool: "web", Template: template}
	for i := range cloud.MaxCreate {
		request.Names = append(request.Names, fmt.Sprintf("web-%d", i))
	}
	made, err := c.Create(ctx, request)
	if err != nil || len(made) != cloud.MaxCreate {
		t.Fatalf("create: %d, %v", len(made), err)
	}
	if _, err := other.Create(ctx, cloud.CreateRequest{Names: []string{"web-0"}, Pool: "web", Template: template}); err != nil {
		t.Fatal(err)
	}
	id := made[0].ID

	var d cloud.Droplet
	for deadline := time.Now().Add(10 * time.Second); d.Status != "active" && time.Now().Before(deadline); {
		all, err := c.List(ctx)
		if err != nil || len(all) != cloud.MaxCreate {
			t.Fatalf("list: %d, %v", len(all), err)
		}
		if d, err = c.Get(ctx, id); err != nil {
			t.Fatal(err)
		}
	}
	if d.Name != "web-0" || d.Pool != "web" || !d.PrivateIPv4.IsValid() || d.PriceHourly == 0 || d.Region != "nyc3" || d.Created.IsZero() {
		t.Errorf("%+v", d)
	}

	var refused *cloud.RefusedError
	if _, err := other.Get(ctx, id); !errors.As(err, &refused) || refused.ID != cloud.NotOurs {
		t.Errorf("get by another cluster: %v", err)
	}
	if err := other.Adopt(ctx, cloud.AdoptRequest{ID: id, Pool: "web", Untagged: true}); !errors.As(err, &refused) || refused.ID != cloud.NotOurs {
		t.Errorf("adopt by another cluster: %v", err)
	}
	if err := c.Adopt(ctx, cloud.AdoptRequest{ID: id, Pool: "web", Untagged: true}); err != nil {
		t.Errorf("adopt of one's own: %v", err)
	}
	bad := template
	bad.Image = "no-such-image"
	if _, err := c.Create(ctx, cloud.CreateRequest{Names: []string{"web-99"}, Pool: "web", Template: bad}); !errors.As(err, &refused) || refused.Status != 422 {
		t.Errorf("create of a bad image: %v", err)
	}

	if err := c.Delete(ctx, id); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(10 * time.Second); time.Now().Before(deadline); {
		if _, err = c.Get(ctx, id); err != nil {
			break
		}
	}
	if !errors.Is(err, cloud.ErrNotFound) {
		t.Errorf("get of one that is gone: %v", err)
	}
	if err := c.Delete(ctx, id); !errors.Is(err, cloud.ErrNotFound) {
		t.Errorf("delete of one that is gone: %v", err)
	}
}

// TestAdoptAgainstTheSimulator tags a droplet that no cluster made.
func TestAdoptAgainstTheSimulator(t *testing.T) {
	c := newSimulator(t, dosim.Options{}).client("c1", dosim.DefaultToken)
	ctx := t.Context()
	body, err := c.createRequest(cloud.CreateRequest{Names: []string{"old-1"}, Pool: "web",
		Template: inventory.Template{Region: "nyc3", Size: "s-1vcpu-1gb", Image: "ubuntu-24-04-x64"}})
	if err != nil {
		t.Fatal(err)
	}
	body.Tags = []string{}
	plain, _, err := c.api.Droplets.CreateMultiple(ctx, body)
	if err != nil {
		t.Fatal(err)
	}
	id := int64(plain[0].ID)
	if all, err := c.List(ctx); err != nil || len(all) != 0 {
		t.Fatalf("list: %v, %v", all, err)
	}
	if err := c.Adopt(ctx, cloud.AdoptRequest{ID: id, Pool: "web", Untagged: true}); err != nil {
		t.Fatal(err)
	}
	if all, err := c.List(ctx); err != nil || len(all) != 1 || all[0].ID != id || all[0].Pool != "web" {
		t.Errorf("list: %v, %v", all, err)
	}
	if err := c.Adopt(ctx, cloud.AdoptRequest{ID: 1, Pool: "web", Untagged: true}); !errors.Is(err, cloud.ErrNotFound) {
		t.Errorf("adopt of none: %v", err)
	}
}

// TestCheckTemplate names the field for each thing that a create is refused for.
func TestCheckTemplate(t *testing.T) {
	sim := newSimulator(t, dosim.Options{})
	c := sim.client("c1", dosim.DefaultToken)
	if err := sim.Retire(t.Context(), "512mb", "ubuntu-22-04-x64"); err != nil {
		t.Fatal(err)
	}
	good := inventory.Template{Region: "nyc3", Size: "s-1vcpu-1gb", Image: "debian-12-x64"}
	for name, test := range map[string]struct {
		change func(*inventory.Template)
		field  string
	}{
		"good":            {func(*inventory.Template) {}, ""},
		"unknown size":    {func(t *inventory.Template) { t.Size = "s-9vcpu" }, "template.size"},
		"retired size":    {func(t *inventory.Template) { t.Size = "512mb" }, "template.size"},
		"small disk":      {func(t *inventory.Template) { t.Size, t.Image = "s-1vcpu-512mb-10gb", "debian-12-x64" }, ""},
		"unknown image":   {func(t *inventory.Template) { t.Image = "debian-7-x64" }, "template.image"},
		"unknown id":      {func(t *inventory.Template) { t.Image = "4711" }, "template.image"},
		"retired image":   {func(t *inventory.Template) { t.Image = "ubuntu-22-04-x64" }, "template.image"},
		"unknown region":  {func(t *inventory.Template) { t.Region = "mars1" }, "template.region"},
		"unknown key":     {func(t *inventory.Template) { t.SSHKeys = []string{"4711"} }, "template.ssh_keys"},
		"unknown key, fp": {func(t *inventory.Template) { t.SSHKeys = []string{"3b:16:bf:e4:8b:00:8b:b8:59:8c:a9:d3:f0:19:45:fa"} }, "template.ssh_keys"},
		"unknown VPC":     {func(t *inventory.Template) { t.VPC = "5a4981aa-9653-4bd1-bef5-d6bff52042e4" }, "template.vpc"},
		"reserved tag":    {func(t *inventory.Template) { t.Tags = []string{"doproxy:x"} }, "template.tags"},
	} {
		template := good
		test.change(&template)
		faults, err := c.CheckTemplate(t.Context(), template)
		_, refused := c.Create(t.Context(), cloud.CreateRequest{Names: []string{"web-0"}, Pool: "web", Template: template})
		if err != nil || (test.field == "") != (refused == nil) {
			t.Errorf("%s: %v, the create: %v", name, err, refused)
		}
		fields := ""
		for _, f := range faults {
			if !f.Temporary {
				fields = f.Field
				break
			}
		}
		if fields != test.field && !(name == "unknown region" && fields != "") {
			t.Errorf("%s: %+v, want %q", name, faults, test.field)
		}
	}
}

// TestCheckVariants: the field of a fault names the variant that has it, and the template if all have it.
func TestCheckVariants(t *testing.T) {
	sim := newSimulator(t, dosim.Options{})
	c := sim.client("c1", dosim.DefaultToken)
	template := inventory.Template{Region: "nyc3", Image: "debian-12-x64", SSHKeys: []string{"4711"}, Variants: []inventory.Variant{
		{Size: "s-1vcpu-1gb"}, {Size: "s-9vcpu"}, {Size: "s-2vcpu-2gb", Region: "mars1"}, {Size: "s-2vcpu-2gb", Image: "debian-7-x64"},
	}}
	fields := func(faults []cloud.TemplateFault) string {
		var all []string
		for _, f := range faults {
			if !f.Temporary {
				all = append(all, f.Field)
			}
		}
		return strings.Join(all, " ")
	}
	faults, err := c.CheckTemplate(t.Context(), template)
	const want = "template.variants[1].size template.variants[2].region template.variants[3].image template.ssh_keys"
	if got := fields(faults); err != nil || got != want {
		t.Errorf("%v\n got %s\nwant %s", err, got, want)
	}
	one := inventory.Template{Region: "nyc3", Size: "s-9vcpu", Variants: []inventory.Variant{{Image: "debian-7-x64"}, {Image: "debian-7-x64", Region: "ams3"}}}
	if got := fields(RetiredFaults(one)); got != "template.variants[0].image template.variants[1].image" {
		t.Errorf("a fault that two variants have of their own: %s", got)
	}
	if sent, err := sim.Calls(t.Context()); err != nil || sent.Total > 8 {
		t.Errorf("%d requests were sent, %v", sent.Total, err)
	}
	own := template
	own.VPC = "5a4981aa-9653-4bd1-bef5-d6bff52042e4"
	if faults, err := c.CheckTemplate(t.Context(), own); err != nil || !strings.HasPrefix(fields(faults), "template.variants[0].vpc ") {
		t.Errorf("of a VPC: %+v, %v", faults, err)
	}
	if sent, err := sim.Calls(t.Context()); err != nil || sent.Of("GET", "/v2/vpcs/{vpc_id}") != 1 {
		t.Errorf("%+v, %v: the VPC of all variants is to be read once", sent, err)
	}
	if got := fields(RetiredFaults(template)); got != "template.variants[3].image" {
		t.Errorf("without a request: %s", got)
	}
	template.Image, template.Variants = "debian-7-x64", template.Variants[:2]
	if got := fields(RetiredFaults(template)); got != "template.image" {
		t.Errorf("of all variants: %s", got)
	}
}

// TestSnapshotByName: people know a snapshot by its name, and DigitalOcean takes its id.
func TestSnapshotByName(t *testing.T) {
	sim := newSimulator(t, dosim.Options{})
	c := sim.client("c1", dosim.DefaultToken)
	template := inventory.Template{Region: "nyc3", Size: "s-1vcpu-1gb", Image: "debian-12-x64"}
	made, err := c.Create(t.Context(), cloud.CreateRequest{Names: []string{"web-0"}, Pool: "web", Template: template})
	if err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(10 * time.Second); ; { // until it is active
		if _, _, err = c.api.DropletActions.Snapshot(t.Context(), int(made[0].ID), "shop-7"); err == nil || time.Now().After(deadline) {
			break
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	template.Image = "shop-7"
	const want = "shop-7 is the name of a private image: use its id 200000001"
	var faults []cloud.TemplateFault
	for deadline := time.Now().Add(10 * time.Second); time.Now().Before(deadline); {
		if faults, err = c.CheckTemplate(t.Context(), template); err == nil && len(faults) == 1 && faults[0].Message == want {
			break
		}
	}
	if len(faults) != 1 || faults[0].Field != "template.image" || faults[0].Message != want {
		t.Errorf("%+v, %v", faults, err)
	}
	var refused *cloud.RefusedError
	_, err = c.Create(t.Context(), cloud.CreateRequest{Names: []string{"web-1"}, Pool: "web", Template: template})
	if !errors.As(err, &refused) || refused.Field != "template.image" || !strings.Contains(refused.Message, want) {
		t.Errorf("a create: %v", err)
	}
}
