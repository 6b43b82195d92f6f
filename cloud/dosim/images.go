package dosim

import (
	"fmt"
	"slices"
)

// catalogueAPI serves what the API cannot create: sizes, regions, images, managed resources and the account's details.
type catalogueAPI struct{ *account }

func (s catalogueAPI) routes(api register) {
	api("GET", "/v2/sizes", s.listSizes)
	api("GET", "/v2/regions", func(r *request) answer { return page(r, "regions", s.state.regions()) })
	api("GET", "/v2/images", s.listImages)
	api("GET", "/v2/images/{image_id}", s.getImage)
	api("DELETE", "/v2/images/{image_id}", s.deleteImage)
	api("GET", "/v2/account", s.getAccount)
	api("GET", "/v2/customers/my/balance", s.getBalance)
	m := &s.options.Managed
	api("GET", "/v2/load_balancers", func(r *request) answer { return page(r, "load_balancers", m.LoadBalancers) })
	api("GET", "/v2/certificates", func(r *request) answer { return page(r, "certificates", m.Certificates) })
	api("GET", "/v2/droplets/autoscale", func(r *request) answer { return page(r, "autoscale_pools", m.AutoscalePools) })
}

// listSizes is GET /v2/sizes.
func (s catalogueAPI) listSizes(r *request) answer {
	allowed := slices.DeleteFunc(s.state.sizes(), func(z *size) bool { return s.options.isRestricted(z.Slug) })
	return page(r, "sizes", allowed)
}

// checkWithdrawn validates Options.WithdrawnImages.
func checkWithdrawn(slugs []string) error {
	for _, slug := range slugs {
		if !slices.ContainsFunc(catalogueImages, func(i *image) bool { return *i.Slug == slug }) {
			return fmt.Errorf("WithdrawnImages has %q: give a slug of GET /v2/images, such as debian-12-x64", slug)
		}
	}
	return nil
}

func (s *account) isWithdrawn(i *image) bool {
	return i.Slug != nil && slices.Contains(s.options.WithdrawnImages, *i.Slug)
}

// offeredImage finds an image by slug or id. It returns nil for one that is withdrawn.
func (s *account) offeredImage(slugOrID string) *image {
	if i := s.state.image(slugOrID); i != nil && !s.isWithdrawn(i) {
		return i
	}
	return nil
}

// listImages is GET /v2/images: the catalogue and the account's snapshots.
func (s catalogueAPI) listImages(r *request) answer {
	q := r.query()
	seen := []*image{}
	for _, i := range slices.Concat(catalogueImages, s.state.Images) {
		if s.isWithdrawn(i) || q.Get("private") == "true" && i.Public ||
			q.Get("type") == "application" ||
			q.Get("type") == "distribution" && i.Type != "base" ||
			q.Get("tag_name") != "" && !slices.Contains(i.Tags, s.state.canonicalTag(q.Get("tag_name"))) {
			continue
		}
		seen = append(seen, s.state.shown(i))
	}
	return page(r, "images", seen)
}

func (s catalogueAPI) getImage(r *request) answer {
	i := s.offeredImage(r.http.PathValue("image_id"))
	if i == nil {
		return notFound
	}
	return ok(map[string]any{"image": s.state.shown(i)})
}

func (s catalogueAPI) deleteImage(r *request) answer {
	id := r.id("image_id")
	for _, i := range catalogueImages {
		if i.ID == id {
			return refuse(403, "forbidden", "You do not have access for the attempted action.")
		}
	}
	n := len(s.state.Images)
	s.state.Images = slices.DeleteFunc(s.state.Images, func(i *image) bool { return i.ID == id })
	if len(s.state.Images) == n {
		return notFound
	}
	return noContent
}

// addSnapshot makes an image of a droplet.
func (s *account) addSnapshot(d *droplet, a *action) {
	st := s.state
	i := &image{
		ID: st.NextImage, Name: a.Name, Type: "snapshot", Distribution: d.Image.Distribution,
		Regions: []string{d.Region}, CreatedAt: a.Completed.UTC(), MinDiskSize: findSize(d.Size).Disk,
		SizeGigabytes: d.Image.SizeGigabytes, Tags: []string{}, Status: "available",
	}
	st.NextImage++
	st.Images = append(st.Images, i)
	d.Snapshots = append(d.Snapshots, i.ID)
}
