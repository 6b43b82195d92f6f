package preflight

import (
	"context"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/control/controltest"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
)

// account is what a cloud has.
type account struct {
	controltest.Calls

	mu     sync.Mutex
	images []string
	vpcs   []cloud.VPC
}

func (a *account) change(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f()
}

func (a *account) CheckTemplates(ctx context.Context, all []inventory.Template) ([][]cloud.TemplateFault, error) {
	if err := a.Wait(ctx, "templates"); err != nil {
		return nil, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	faults := make([][]cloud.TemplateFault, len(all))
	for i, t := range all {
		if !strings.Contains(strings.Join(a.images, " "), t.Image) {
			faults[i] = []cloud.TemplateFault{{Field: "template.image", Message: "this account has no image " + t.Image}}
		}
	}
	return faults, nil
}

func (a *account) VPCs(context.Context) ([]cloud.VPC, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return append([]cloud.VPC{}, a.vpcs...), nil
}

func (a *account) VPCOf(context.Context, int64) (string, error) { return "vpc-1", nil }

func newAccount() *account {
	return &account{images: []string{"4711"}, vpcs: []cloud.VPC{
		{ID: "vpc-1", Name: "default-nyc3", Region: "nyc3", IsDefault: true, Range: netip.MustParsePrefix("10.1.0.0/16")},
		{ID: "vpc-2", Name: "shop", Region: "nyc3", Range: netip.MustParsePrefix("10.2.0.0/16")},
		{ID: "vpc-3", Name: "default-ams3", Region: "ams3", IsDefault: true, Range: netip.MustParsePrefix("10.3.0.0/16")},
	}}
}

func web(change func(t *inventory.Template)) inventory.Pool {
	p := inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web", HostnamePrefix: "web", Max: 5,
		Template: inventory.Template{Region: "nyc3", Size: "s-1vcpu-1gb", Image: "4711"}}}
	change(&p.Template)
	return p
}

// TestDeletedImage: while a pool serves, its image is deleted and comes back. Nobody changes the inventory meanwhile.
func TestDeletedImage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a := controltest.NewCluster(t), newAccount()
		defer c.Stop()
		c.Put(c.Keys.Pool("web"), web(func(*inventory.Template) {}))
		c.Until(time.Minute, "read", func() bool { return c.State().Pools.Len() == 1 })
		c.Lead("lb-1", c.Store, func() (control.Controller, error) { return New(a) })
		conditions := func() string {
			var all []string
			for _, condition := range c.Report().Conditions {
				inventorytest.CheckParameters(t, condition.Type, condition.Parameters)
				all = append(all, string(condition.Type)+" "+condition.Message)
			}
			return strings.Join(all, "\n")
		}
		time.Sleep(time.Minute)
		if got := conditions(); got != "" {
			t.Fatalf("nothing is wrong yet: %s", got)
		}
		a.change(func() { a.images = nil })
		const want = "template.unusable pool web: DigitalOcean will reject new droplets: template.image: this account has no image 4711"
		c.Until(2*time.Minute, "a condition", func() bool { return conditions() == want })
		if got, want := c.Report().Conditions[0].Parameters["reason"], "this account has no image 4711"; got != want {
			t.Errorf("got the reason %q, want %q", got, want)
		}
		a.change(func() { a.images = []string{"4711"} })
		c.Until(2*time.Minute, "no condition", func() bool { return conditions() == "" })

		before := a.Count("templates")
		time.Sleep(time.Hour)
		if n := a.Count("templates") - before; n > 60 {
			t.Errorf("%d checks in an hour", n)
		}
		c.Put(c.Keys.Pool("web"), web(func(t *inventory.Template) { t.Image = "4712" })) // it is not waited for
		c.Until(10*time.Second, "the new template is checked", func() bool { return strings.HasSuffix(conditions(), "no image 4712") })
	})
}

func TestVPC(t *testing.T) {
	defaultMoved := func(a *account) { a.vpcs[0].IsDefault, a.vpcs[1].IsDefault = false, true }
	for _, test := range []struct {
		name     string
		template func(*inventory.Template)
		account  func(*account)
		droplets []inventory.Droplet
		want     []string // parts of the only message; none without a condition
	}{
		{name: "the default VPC is that of the load balancers"},
		{name: "the default VPC has changed", account: defaultMoved,
			want: []string{"VPC shop (vpc-2), the default VPC of nyc3", "load balancers in default-nyc3 (vpc-1)"}},
		{name: "a droplet is there already", account: defaultMoved,
			droplets: []inventory.Droplet{{Name: "web-7", Phase: inventory.Booting, PrivateIPv4: netip.MustParseAddr("10.2.0.7")}},
			want:     []string{"already affected: web-7"}},
		{name: "the template keeps the load balancers' one", account: defaultMoved, template: func(t *inventory.Template) { t.VPC = "vpc-1" }},
		{name: "the template has another one", template: func(t *inventory.Template) { t.VPC = "vpc-2" },
			want: []string{"VPC shop (vpc-2), as template.vpc specifies"}},
		{name: "that one is peered", template: func(t *inventory.Template) { t.VPC = "vpc-2" },
			droplets: []inventory.Droplet{{Name: "web-7", Phase: inventory.Serving, PrivateIPv4: netip.MustParseAddr("10.2.0.7")}}},
		{name: "no load balancer is in the region", template: func(t *inventory.Template) { t.Region = "ams3" }},
		{name: "VPCs may not be read", account: func(a *account) { a.vpcs = nil }},
	} {
		t.Run(test.name, func(t *testing.T) {
			a, p := newAccount(), web(func(*inventory.Template) {})
			if test.account != nil {
				test.account(a)
			}
			if test.template != nil {
				test.template(&p.Template)
			}
			s := &inventory.State{}
			s.Members.Set("lb-1", &inventory.Member{Name: "lb-1", Droplet: 1})
			for _, d := range test.droplets {
				d.Pool = "web"
				s.Droplets.Set(d.Name, &d)
			}
			got, err := Check(t.Context(), a, s, &p)
			if err != nil || len(got) != min(1, len(test.want)) {
				t.Fatalf("%+v, %v", got, err)
			}
			for _, part := range test.want {
				if !strings.Contains(got[0].Message, part) {
					t.Errorf("%q lacks %q", got[0].Message, part)
				}
			}
		})
	}
}
