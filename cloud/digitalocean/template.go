package digitalocean

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/inventory"
)

// CheckTemplate checks everything that the template names, because the error of a refused
// create names it only in words. It lists sizes and regions, and sends one request for each image,
// VPC and SSH key. The field of a variant's fault names the variant, unless all variants have the fault.
// The error is why something could not be checked.
func (c *Client) CheckTemplate(ctx context.Context, t inventory.Template) ([]cloud.TemplateFault, error) {
	check := c.newTemplateCheck()
	return check.all(ctx, t), errors.Join(check.errs...)
}

// CheckTemplates implements cloud.Templates. What several templates name is asked for once.
func (c *Client) CheckTemplates(ctx context.Context, all []inventory.Template) ([][]cloud.TemplateFault, error) {
	check, faults := c.newTemplateCheck(), make([][]cloud.TemplateFault, len(all))
	for i := range all {
		faults[i] = check.all(ctx, all[i])
	}
	if check.isStopped {
		return nil, errors.Join(check.errs...)
	}
	return faults, nil
}

// mergeFaults returns the faults of all variants of a template. One that all have is that of the field that has the value, which they
// may share.
func mergeFaults(t *inventory.Template, byVariant [][]cloud.TemplateFault) (all []cloud.TemplateFault) {
	for i, faults := range byVariant {
		for _, f := range faults {
			isShared := !slices.ContainsFunc(byVariant, func(others []cloud.TemplateFault) bool { return !slices.Contains(others, f) })
			if isShared {
				f.Field = t.FieldOf(i, f.Field)
			} else {
				f.Field = inventory.VariantField(i, f.Field)
			}
			if !slices.Contains(all, f) {
				all = append(all, f)
			}
		}
	}
	return all
}

// RetiredFaults returns the faults that are known without a request: sizes from before 2018 and
// images of systems whose support has ended. DigitalOcean has removed most of them.
func RetiredFaults(t inventory.Template) []cloud.TemplateFault {
	variants := t.Resolve()
	byVariant := make([][]cloud.TemplateFault, len(variants))
	for i, v := range variants {
		if oldSize.MatchString(v.Size) {
			byVariant[i] = append(byVariant[i], cloud.TemplateFault{
				Field: "template.size", Message: v.Size + " is a size from before 2018: use one such as s-1vcpu-1gb",
			})
		}
		if oldImage.MatchString(v.Image) {
			byVariant[i] = append(byVariant[i], cloud.TemplateFault{
				Field: "template.image", Message: v.Image + " is an end-of-life image: use one such as debian-13-x64",
			})
		}
	}
	return mergeFaults(&t, byVariant)
}

var (
	oldSize  = regexp.MustCompile(`^[0-9]+(mb|gb)$`)
	oldImage = regexp.MustCompile(`^(ubuntu-1[0-8]|debian-[78]|centos-[5-8]|fedora-[12]|coreos)-`)
)

// templateCheck collects the faults of one template after the other.
type templateCheck struct {
	client   *Client
	template inventory.Template
	disk     int // of the size, in GB; 0 if unknown
	faults   []cloud.TemplateFault
	// isRegionUnknown says that there is no region of the template's name. Nothing else is then blamed for not being in it.
	isRegionUnknown bool
	// sizes, regions, images, vpcs and keys are what DigitalOcean has said, for the next variant or template.
	sizes   []godo.Size
	regions []godo.Region
	images  map[string]*godo.Image
	vpcs    map[string]*godo.VPC
	keys    map[string]*godo.Key
	public  []godo.Image // of distributions; nil until they are needed
	private []godo.Image // of the account; nil before they were listed
	// errs are why something could not be checked. After one that concerns all requests no more are sent.
	errs      []error
	isStopped bool
}

func (c *Client) newTemplateCheck() *templateCheck {
	return &templateCheck{client: c, images: map[string]*godo.Image{}, vpcs: map[string]*godo.VPC{}, keys: map[string]*godo.Key{}}
}

// all returns the faults of a template and its variants.
func (c *templateCheck) all(ctx context.Context, t inventory.Template) []cloud.TemplateFault {
	variants := t.Resolve()
	byVariant := make([][]cloud.TemplateFault, len(variants))
	for i := range variants {
		c.template, c.disk, c.faults = t.Of(&variants[i]), 0, nil
		c.isRegionUnknown = false
		c.run(ctx, c.checkRegion, c.checkSize, c.checkImage, c.checkVPC)
		byVariant[i] = c.faults
	}
	c.template, c.faults = t, mergeFaults(&t, byVariant)
	c.checkTags()
	for _, key := range t.SSHKeys {
		c.run(ctx, func(ctx context.Context) error { return c.checkSSHKey(ctx, key) })
	}
	return c.faults
}

// run makes checks. Each returns an error if it could not look.
func (c *templateCheck) run(ctx context.Context, checks ...func(context.Context) error) {
	for _, check := range checks {
		if c.isStopped {
			return
		}
		err := check(ctx)
		if err == nil {
			continue
		}
		if !slices.ContainsFunc(c.errs, func(known error) bool { return known.Error() == err.Error() }) { // of another variant
			c.errs = append(c.errs, err)
		}
		refused, ok := errors.AsType[*cloud.RefusedError](err)
		c.isStopped = !ok || refused.Status != http.StatusForbidden // the token may lack the right to read one of them
	}
}

// addFaultf adds a fault of a field of the template.
func (c *templateCheck) addFaultf(field, format string, args ...any) {
	c.faults = append(c.faults, cloud.TemplateFault{Field: "template." + field, Message: fmt.Sprintf(format, args...)})
}

// addTemporaryf adds a fault that DigitalOcean may end by itself.
func (c *templateCheck) addTemporaryf(field, format string, args ...any) {
	c.addFaultf(field, format, args...)
	c.faults[len(c.faults)-1].Temporary = true
}

// addCapacityf adds the fault that there is no room.
func (c *templateCheck) addCapacityf(field, format string, args ...any) {
	c.addTemporaryf(field, format, args...)
	c.faults[len(c.faults)-1].Capacity = true
}

func (c *templateCheck) checkTags() {
	if _, err := checkTags(c.template.Tags); err != nil {
		c.addFaultf("tags", "%s", err)
	}
}

// checkSize relies on API v2, sizes: "available" is whether droplets can be created with it, and
// "regions" is where.
func (c *templateCheck) checkSize(ctx context.Context) error {
	if c.sizes == nil {
		var err error
		if c.sizes, err = listAll(ctx, "sizes", false, c.client.api.Sizes.List, func(s *godo.Size) string { return s.Slug }); err != nil {
			return err
		}
	}
	slug, sizes := c.template.Size, c.sizes
	i := slices.IndexFunc(sizes, func(s godo.Size) bool { return s.Slug == slug })
	switch {
	case i < 0:
		c.explainMissingSize()
		return nil
	case !sizes[i].Available:
		c.addFaultf("size", "%s is retired: DigitalOcean creates no droplets of this size", slug)
	case c.lacksRegion(sizes[i].Regions...):
		c.addCapacityf("size", "%s is currently not available in region %s. Regions that have it: %s", slug, c.template.Region,
			cmp.Or(strings.Join(sizes[i].Regions, ", "), "none"))
	}
	c.disk = sizes[i].Disk
	return nil
}

// explainMissingSize adds the fault that the list of sizes lacks the template's. DigitalOcean omits the sizes above the account's tier
// there, but not from its regions, which checkRegion has read.
func (c *templateCheck) explainMissingSize() {
	slug := c.template.Size
	if slices.ContainsFunc(c.regions, func(r godo.Region) bool { return slices.Contains(r.Sizes, slug) }) {
		c.addFaultf("size", "%s is above this account's tier: %s, or use a smaller Basic size", slug, cloud.TierFix)
		return
	}
	c.addFaultf("size", "DigitalOcean has no size %s: use one such as s-1vcpu-1gb", slug)
}

func (c *templateCheck) checkRegion(ctx context.Context) error {
	if c.regions == nil {
		var err error
		if c.regions, err = listAll(ctx, "regions", false, c.client.api.Regions.List, func(r *godo.Region) string { return r.Slug }); err != nil {
			return err
		}
	}
	slug, regions := c.template.Region, c.regions
	switch i := slices.IndexFunc(regions, func(r godo.Region) bool { return r.Slug == slug }); {
	case i < 0:
		c.isRegionUnknown = true
		c.addFaultf("region", "DigitalOcean has no region %s%s", slug, suggestRegions(regions))
	case !regions[i].Available:
		c.addCapacityf("region", "%s currently accepts no new droplets", slug)
	}
	return nil
}

// lacksRegion reports whether the template's region exists, and is not among those of a resource.
func (c *templateCheck) lacksRegion(regions ...string) bool {
	return !c.isRegionUnknown && !slices.Contains(regions, c.template.Region)
}

// suggestRegions returns the end of a message that names the regions that accept droplets, or nothing if there are none.
func suggestRegions(regions []godo.Region) string {
	var slugs []string
	for _, r := range regions {
		if r.Available {
			slugs = append(slugs, r.Slug)
		}
	}
	if len(slugs) == 0 {
		return ""
	}
	slices.Sort(slugs)
	return ": use one of " + strings.Join(slugs, ", ")
}

// checkImage relies on API v2, images: "status" is NEW, available, pending, deleted or retired.
func (c *templateCheck) checkImage(ctx context.Context) error {
	name := c.template.Image
	image, err := getOnce(c.images, "image", name, func() (*godo.Image, *godo.Response, error) {
		if id, err := strconv.Atoi(name); err == nil {
			return c.client.api.Images.GetByID(ctx, id)
		}
		return c.client.api.Images.GetBySlug(ctx, name)
	})
	switch {
	case err != nil:
		return err
	case image == nil:
		return c.explainMissingImage(ctx)
	case image.Status == "retired", image.Status == "deleted":
		c.addFaultf("image", "%s is %s: DigitalOcean creates no droplets from it%s", name, image.Status, c.suggestImages(ctx))
	case image.Status == "NEW", image.Status == "pending":
		c.addTemporaryf("image", "%s is not ready yet", name)
	case c.lacksRegion(image.Regions...):
		c.addFaultf("image", "%s is not in region %s", name, c.template.Region)
	case c.disk > 0 && image.MinDiskSize > c.disk:
		c.addFaultf("size", "%s has a disk of %d GB, and image %s needs %d GB", c.template.Size, c.disk, name, image.MinDiskSize)
	}
	return nil
}

// explainMissingImage adds the fault that there is no image of the template's name. Private images have ids only, and a name that
// people see, by which DigitalOcean finds none.
func (c *templateCheck) explainMissingImage(ctx context.Context) error {
	name := c.template.Image
	if _, err := strconv.Atoi(name); err == nil {
		c.addFaultf("image", "this account has no image %s: it was deleted, or belongs to another account", name)
		return nil
	}
	if c.private == nil {
		var err error
		c.private, err = listAll(ctx, "private images", false, c.client.api.Images.ListUser, func(i *godo.Image) int { return i.ID })
		if err != nil {
			c.addFaultf("image", "neither DigitalOcean nor this account has an image %s: it may be retired", name)
			return err
		}
	}
	var ids []string // the newest first
	for _, i := range slices.SortedFunc(slices.Values(c.private), func(a, b godo.Image) int { return cmp.Compare(b.Created, a.Created) }) {
		if strings.EqualFold(i.Name, name) {
			ids = append(ids, strconv.Itoa(i.ID))
		}
	}
	switch len(ids) {
	case 0:
		c.addFaultf("image", "neither DigitalOcean nor this account has an image %s: it may be retired%s", name, c.suggestImages(ctx))
	case 1:
		c.addFaultf("image", "%s is the name of a private image: use its id %s", name, ids[0])
	default:
		c.addFaultf("image", "%s is the name of %d private images: use the id of one, %s", name, len(ids), strings.Join(ids, " or "))
	}
	return nil
}

func (c *templateCheck) checkVPC(ctx context.Context) error {
	id := c.template.VPC
	if id == "" {
		return nil
	}
	vpc, err := getOnce(c.vpcs, "VPC", id, func() (*godo.VPC, *godo.Response, error) { return c.client.api.VPCs.Get(ctx, id) })
	switch {
	case err != nil:
		return err
	case vpc == nil:
		c.addFaultf("vpc", "this account has no VPC %s", id)
	case c.lacksRegion(vpc.RegionSlug):
		c.addFaultf("vpc", "%s is in region %s, but the droplets are in %s", id, vpc.RegionSlug, c.template.Region)
	}
	return nil
}

// getOnce returns what DigitalOcean has of a name, from known if it was asked before. It returns nil if there is none.
func getOnce[T any](known map[string]*T, kind, name string, get func() (*T, *godo.Response, error)) (*T, error) {
	if found, isKnown := known[name]; isKnown {
		return found, nil
	}
	found, _, err := get()
	switch err = translate(err, true, "getting %s %s", kind, name); {
	case errors.Is(err, cloud.ErrNotFound):
		found = nil
	case err != nil:
		return nil, err
	case found == nil:
		return nil, fmt.Errorf("getting %s %s: it is missing from the response", kind, name)
	}
	known[name] = found
	return found, nil
}

func (c *templateCheck) checkSSHKey(ctx context.Context, name string) error {
	key, err := getOnce(c.keys, "SSH key", name, func() (*godo.Key, *godo.Response, error) {
		if id, err := strconv.Atoi(name); err == nil {
			return c.client.api.Keys.GetByID(ctx, id)
		}
		return c.client.api.Keys.GetByFingerprint(ctx, name)
	})
	if err == nil && key == nil {
		c.addFaultf("ssh_keys", "this account has no SSH key %s", name)
	}
	return err
}
