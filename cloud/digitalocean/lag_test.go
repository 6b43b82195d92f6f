package digitalocean

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
)

func createOne(t *testing.T, c *Client, image string) (int64, error) {
	t.Helper()
	made, err := c.Create(t.Context(), cloud.CreateRequest{
		Names: []string{"web-0"}, Pool: "web", Template: inventory.Template{Region: "nyc3", Size: "s-1vcpu-1gb", Image: image},
	})
	if err != nil {
		return 0, err
	}
	return made[0].ID, nil
}

// TestNotFoundAfterCreate: a 404 for a resource that was just created does not mean that it is gone.
func TestNotFoundAfterCreate(t *testing.T) {
	sim := newSimulator(t, dosim.Options{GetLag: time.Hour})
	c, ctx := sim.client("c1", dosim.DefaultToken), t.Context()
	id, err := createOne(t, c, "debian-13-x64")
	_, listErr := c.List(ctx)
	_, _, domainErr := c.api.Domains.Create(ctx, &godo.DomainCreateRequest{Name: "example.com"})
	record, recordErr := c.CreateRecord(ctx, "example.com", cloud.DNSRecord{Type: "A", Name: "www", Data: "192.0.2.1", TTL: 30})
	if err := errors.Join(err, listErr, domainErr, recordErr, c.createTag(ctx, batchTag("k3q7"))); err != nil {
		t.Fatal(err)
	}
	_, getErr := c.Get(ctx, id)
	for call, err := range map[string]error{
		"Get": getErr, "Delete": c.Delete(ctx, id), "PowerOn": c.PowerOn(ctx, id),
		"SetTTL": c.SetTTL(ctx, "example.com", record), "DeleteRecord": c.DeleteRecord(ctx, "example.com", record.ID),
		"UntagBatch": c.UntagBatch(ctx, "k3q7"),
	} {
		if errors.Is(err, cloud.ErrNotFound) || !errors.Is(err, cloud.ErrAmbiguous) {
			t.Errorf("%s: %v, want an unknown outcome", call, err)
		}
	}
}

// TestNewDropletIsGone: a 404 counts as soon as something else shows that the API has known the droplet.
func TestNewDropletIsGone(t *testing.T) {
	sim := newSimulator(t, dosim.Options{})
	c, other, ctx := sim.client("c1", dosim.DefaultToken), sim.client("c1", dosim.DefaultToken), t.Context()
	list := func(int64) error { _, err := c.List(ctx); return err }
	get := func(id int64) error { _, err := c.Get(ctx, id); return err }
	for name, see := range map[string]func(int64) error{"lists": list, "a get": get} {
		id, err := createOne(t, c, "debian-13-x64")
		if err := errors.Join(err, see(id), other.Delete(ctx, id), list(id)); err != nil {
			t.Fatal(err)
		}
		if err := get(id); !errors.Is(err, cloud.ErrNotFound) {
			t.Errorf("seen by %s, then deleted: %v", name, err)
		}
	}
}

// TestNewTagIsAwaited tags droplets with tags that the API does not know right after their creation.
func TestNewTagIsAwaited(t *testing.T) {
	sim := newSimulator(t, dosim.Options{GetLag: 200 * time.Millisecond})
	c, ctx := sim.client("c1", dosim.DefaultToken), t.Context()
	d, _, err := c.api.Droplets.Create(ctx, &godo.DropletCreateRequest{
		Name: "old", Region: "nyc3", Size: "s-1vcpu-1gb", Image: godo.DropletCreateImage{Slug: "debian-13-x64"}, Tags: []string{c.cluster},
	})
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "get the droplet", func() error { _, err := c.Get(ctx, int64(d.ID)); return err })
	if err := c.Adopt(ctx, cloud.AdoptRequest{ID: int64(d.ID), Pool: "web"}); err != nil {
		t.Error(err)
	}
	if err := c.TagBatch(ctx, "k3q7", []int64{int64(d.ID)}); err != nil {
		t.Error(err)
	}
}

// TestRejectionsSayWhatToDo: a withdrawn or retired image names current ones, and the droplet limit says how to raise it.
func TestRejectionsSayWhatToDo(t *testing.T) {
	sim := newSimulator(t, dosim.Options{WithdrawnImages: []string{"debian-12-x64"}, DropletLimit: 1})
	c := sim.client("c1", dosim.DefaultToken)
	if err := sim.Retire(t.Context(), "ubuntu-14-04-x64"); err != nil {
		t.Fatal(err)
	}
	if _, err := createOne(t, c, "debian-13-x64"); err != nil {
		t.Fatal(err)
	}
	for image, want := range map[string]string{
		"debian-12-x64":    "current images: debian-13-x64)",
		"ubuntu-14-04-x64": "current images: ubuntu-24-04-x64, ubuntu-22-04-x64)",
		"beos-5":           "current images: debian-13-x64, ubuntu-24-04-x64, ubuntu-22-04-x64)",
		"debian-13-x64":    "request a higher limit at https://",
	} {
		if _, err := createOne(t, c, image); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", image, err, want)
		}
	}
}
