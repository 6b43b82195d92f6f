package registry

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// Mode selects how a requested image relates to the stored one.
type Mode int

const (
	// Update resolves the image if its name changes.
	Update Mode = iota
	// Apply is Update, except that a file's unchanged image does not replace a deployed one.
	Apply
	// Deploy always resolves the image, because its tag may have moved.
	Deploy
	// Restore keeps the request's digest, so it works while the registry is down. Other modes ignore that digest: it is stale when a
	// user exports a pool and edits the image.
	Restore
)

// Change is a request to create or change a pool.
type Change struct {
	Mode   Mode
	Stored *inventory.Pool // nil for a new pool
	Region string          // the default for a new pool
	// FileImage is the image of a file that is applied together with a Deploy, or "".
	FileImage string
	// SiteNames are the HTTPS names that no other pool has.
	SiteNames []string
	// IsGuarded means that a rollout is rolled back if it fails.
	IsGuarded bool
	// Source is the container that a linked pool takes its release from. Nil keeps the stored release.
	Source *inventory.Container
	// Lookup gets a container with a decrypted password.
	Lookup func(*inventory.Container) (Image, error)
	// Decrypt returns the plain text of a password, which may already be plain. Nil leaves passwords unchanged.
	Decrypt func(password string) (string, error)
}

// Complete returns a valid, normalized specification with its container's digest, port, credentials and region filled in. It calls
// Lookup only for a new image or new credentials.
func (ch Change) Complete(spec inventory.PoolSpec) (inventory.PoolSpec, error) {
	if spec.Template.Container == nil {
		return spec, nil
	}
	t, c := &spec.Template, new(*spec.Template.Container)
	t.Container = c
	stored := &cmp.Or(ch.Stored, new(inventory.Pool)).Template
	old := cmp.Or(stored.Container, new(inventory.Container))
	if stored.Container != nil { // a later version's default must not replace the droplets
		t.Image = cmp.Or(t.Image, stored.Image)
	}
	t.Image = cmp.Or(t.Image, inventory.DefaultContainerImage)
	if t.Region == "" && len(t.Variants) == 0 {
		t.Region, t.VPC = cmp.Or(stored.Region, ch.Region), cmp.Or(t.VPC, stored.VPC)
		if t.Region == "" {
			return spec, invalid("region", nil, "is missing, and the load balancers have no common region: set one, such as nyc3")
		}
	}
	isBackup := ch.Mode == Restore && (c.Digest != "" || c.From != "")
	if !isBackup {
		ch.chooseDefaults(&spec)
	}
	if c.From != "" {
		c.PortDetected = c.PortDetected && (old.Port == 0 || c.Port == old.Port)
		if spec = release.Inherit(spec, cmp.Or(ch.Source, old)); ch.Source == nil {
			return spec, nil
		}
		return spec, checkPorts(spec.Template.Container, spec.Backend.HealthPort)
	}
	if isBackup {
		return spec, inheritCredentials(c, old)
	}
	ch.chooseImage(c, old)
	if !spec.Worker && (c.Port == 0 || c.PortDetected && c.Port == old.Port) {
		c.Port, c.PortDetected = old.Port, old.PortDetected || old.Port == 0
	} else {
		c.PortDetected = false
	}
	if err := inheritCredentials(c, old); err != nil {
		return spec, err
	}
	if err := ch.pin(c, old); err != nil {
		return spec, err
	}
	if c.Digest != old.Digest {
		ch.nameHealthCheckOfRelease(&spec)
	}
	spec.Backend.Port = c.Port
	return spec, checkPorts(c, spec.Backend.HealthPort)
}

// checkPorts rejects a completed container that health checks could not reach. Droplets publish only c.Port.
func checkPorts(c *inventory.Container, healthPort uint16) error {
	variable, _ := strconv.Atoi(cmp.Or(c.Secrets["PORT"], c.Env["PORT"])) // zero for a secret that is already encrypted
	switch {
	case IsReservedPort(c.Port):
		return invalid("container.port", nil, "is %d, which droplets use for SSH or their status: choose another", c.Port)
	case c.PortDetected && variable != 0 && variable != int(c.Port):
		return invalid("container.port", nil, "is missing, and the variable PORT differs from the image's port %d: set the port that "+
			"the application listens on, or remove PORT from env and the secrets", c.Port)
	case healthPort != 0 && healthPort != c.Port && healthPort != unit.Port:
		return &Error{Violation: inventory.Violation{Field: "backend.health_port", Fix: fmt.Sprintf(
			"%d is unreachable, because the container publishes only port %d: remove it", healthPort, c.Port)}}
	}
	return nil
}

// Preview returns a new pool as a cluster in a region would complete it, and its own image if it has one. transport is that of Lookup.
func Preview(ctx context.Context, transport http.RoundTripper, spec inventory.PoolSpec, region string) (inventory.PoolSpec, Image, error) {
	var image Image
	spec, err := Change{Region: region, Lookup: func(c *inventory.Container) (_ Image, err error) {
		image, err = Lookup(ctx, transport, c)
		return image, err
	}}.Complete(spec)
	return spec, image, err
}

// chooseImage sets Image and AppliedImage, and sets Digest if the stored one stays.
func (ch Change) chooseImage(c, old *inventory.Container) {
	// No stored container has the same name in both fields, so the caller has read the deployed image and changed it back.
	isChangedBack := c.Image == c.AppliedImage && c.Digest == old.Digest
	isUnchangedFile := ch.Mode == Apply && c.Image == old.AppliedImage

	c.Digest = ""
	switch {
	case ch.Mode == Deploy:
		ch.keepFile(c, old)
	case isUnchangedFile && !isChangedBack:
		c.Image, c.Digest, c.AppliedImage = old.Image, old.Digest, old.AppliedImage
		if c.Credentials() == nil && old.Credentials() != nil { // the file's are for its own image's registry
			c.Registry = old.Registry
		}
	case c.Image == old.Image:
		if c.Digest = old.Digest; c.AppliedImage != old.AppliedImage {
			c.AppliedImage = ""
		}
	default:
		c.AppliedImage = ""
	}
}

// keepFile records the image of the pool's file in a deployed container. It keeps the stored credentials if those of the file are for
// another registry.
func (ch Change) keepFile(c, old *inventory.Container) {
	c.AppliedImage = cmp.Or(ch.FileImage, old.AppliedImage, old.Image)
	if c.AppliedImage == c.Image {
		c.AppliedImage = ""
	}

	host := c.Reference().Host
	isFor := func(r *inventory.Registry) bool { return r != nil && r.Server == host }
	namesServer := c.Registry != nil && c.Registry.Server != ""
	if namesServer && !isFor(c.Registry) && isFor(old.Registry) {
		c.Registry = old.Registry
	}
}

// inheritCredentials keeps omitted credentials, but never moves the stored password to another registry. Empty ones remove it.
func inheritCredentials(c, old *inventory.Container) error {
	switch r, known := c.Registry, cmp.Or(old.Registry, new(inventory.Registry)); {
	case r == nil:
		c.Registry = old.Registry
	case *r == inventory.Registry{}:
		c.Registry = nil
	case r.Password != "" && (r.Password != known.Password || r.Server == known.Server):
	case r.Server == known.Server && r.Username == known.Username:
		c.Registry = known
	default:
		return invalid("container.registry.password", nil, "is not stored for this user at %s: set password_file or password", r.Server)
	}
	return nil
}

// pin resolves an image without a digest, and verifies new credentials.
func (ch Change) pin(c, old *inventory.Container) error {
	if c.Digest != "" && c.Registry == old.Registry {
		return nil
	}
	credentials, err := ch.plainCredentials(c)
	if err != nil {
		return err
	}
	// A stored password that cannot be decrypted can still be replaced.
	if known, err := ch.plainCredentials(old); err == nil && c.Digest != "" && credentials == known {
		return nil
	}
	image, err := ch.Lookup(&inventory.Container{Image: c.Image, Digest: c.Digest, Registry: &credentials})
	if err != nil {
		return err
	}
	if c.Digest = image.Digest; c.PortDetected {
		return detectPort(c, slices.DeleteFunc(slices.Clone(image.Ports), IsReservedPort))
	}
	return nil
}

func (ch Change) plainCredentials(c *inventory.Container) (r inventory.Registry, err error) {
	if r = *cmp.Or(c.Credentials(), &r); r.Password != "" && ch.Decrypt != nil {
		r.Password, err = ch.Decrypt(r.Password)
	}
	return r, err
}

// IsReservedPort reports whether droplets use a port for SSH or their status unit, so that no container can have it.
func IsReservedPort(port uint16) bool { return port == 22 || port == unit.Port }

// detectPort chooses among the ports that an image exposes. c.Port is that of the previous image, or zero.
func detectPort(c *inventory.Container, exposed []uint16) error {
	const fix = "set the port that the application listens on"
	switch {
	case slices.Contains(exposed, c.Port), len(exposed) == 0 && c.Port != 0:
	case len(exposed) == 1:
		c.Port = exposed[0]
	case slices.Contains(exposed, 80):
		c.Port = 80
	case len(exposed) == 0:
		return invalid("container.port", nil, "is missing, and %s exposes no TCP port: "+fix+
			", or `worker: true` if the pool takes no requests", c.Image)
	default:
		return invalid("container.port", nil, "is missing, and %s exposes several ports %v: "+fix, c.Image, exposed[:min(len(exposed), 10)])
	}
	return nil
}
