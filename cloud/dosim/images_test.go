package dosim_test

import (
	"slices"
	"testing"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
)

func TestWithdrawnImage(t *testing.T) {
	const slug = "debian-12-x64"
	w := start(t, dosim.Options{WithdrawnImages: []string{slug}})
	r := request("old")
	r.Image.Slug = slug
	_, _, err := w.api.Droplets.Create(t.Context(), r)
	refused(t, err, 422, "invalid image")
	_, _, err = w.api.Images.GetBySlug(t.Context(), slug)
	refused(t, err, 404, "")
	all, _, err := w.api.Images.ListDistribution(t.Context(), nil)
	w.must(err)
	has := func(slug string) bool {
		return slices.ContainsFunc(all, func(i godo.Image) bool { return i.Slug == slug })
	}
	if has(slug) || !has("debian-13-x64") {
		t.Errorf("listed: %v", all)
	}
	if err := (dosim.Options{WithdrawnImages: []string{"debian-1-x64"}}).Validate(); err == nil {
		t.Error("an unknown slug is accepted")
	}
}
