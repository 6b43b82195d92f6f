package digitalocean

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/digitalocean/godo"
)

// imageSlug matches the slug of a distribution's image, such as ubuntu-24-04-x64, and captures its name and release.
var imageSlug = regexp.MustCompile(`^([a-z]+)(?:-([0-9]+))?(?:-([0-9]+))?`)

// parseImageSlug returns the distribution of a slug, and a number that is higher for later releases.
func parseImageSlug(slug string) (distribution string, release int) {
	m := imageSlug.FindStringSubmatch(slug)
	if m == nil {
		return "", 0
	}
	major, _ := strconv.Atoi(m[2])
	minor, _ := strconv.Atoi(m[3])
	return m[1], major*100 + minor
}

func (c *Client) distributionImages(ctx context.Context) ([]godo.Image, error) {
	return listAll(ctx, "images", false, c.api.Images.ListDistribution, func(i *godo.Image) int { return i.ID })
}

// currentSlugs returns the slugs of the images of some distributions from which droplets can be created in a region, by distribution
// and the newest first.
func currentSlugs(images []godo.Image, region string, distributions ...string) (slugs []string) {
	for i := range images {
		image := &images[i]
		distribution, _ := parseImageSlug(image.Slug)
		if slices.Contains(distributions, distribution) && image.Status == "available" && slices.Contains(image.Regions, region) {
			slugs = append(slugs, image.Slug)
		}
	}
	slices.SortFunc(slugs, func(a, b string) int {
		nameA, releaseA := parseImageSlug(a)
		nameB, releaseB := parseImageSlug(b)
		return cmp.Or(cmp.Compare(nameA, nameB), cmp.Compare(releaseB, releaseA), cmp.Compare(a, b))
	})
	return slugs
}

// suggestImages returns the end of a message about the template's unusable image: the current images of its distribution, otherwise those
// of Debian and Ubuntu. It is empty if they cannot be listed, which must not hide the fault itself.
func (c *templateCheck) suggestImages(ctx context.Context) string {
	if c.public == nil {
		c.public, _ = c.client.distributionImages(ctx)
	}
	distribution, _ := parseImageSlug(c.template.Image)
	if distribution == "" { // an id
		return ""
	}
	slugs := currentSlugs(c.public, c.template.Region, distribution)
	if len(slugs) == 0 {
		slugs = currentSlugs(c.public, c.template.Region, "debian", "ubuntu")
	}
	if len(slugs) == 0 {
		return ""
	}
	return "; current images: " + strings.Join(slugs, ", ")
}
