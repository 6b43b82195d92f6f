package cloud

import (
	"context"
	"net/netip"

	"github.com/doproxy/doproxy/inventory"
)

// The interfaces in this file reach the whole account, so their callers must check that a resource is the cluster's. Deleting a resource
// that is already gone returns ErrNotFound.

// DropletFinder finds any droplet of the account.
type DropletFinder interface {
	// Tagged returns all droplets with a tag or an error, never a part. It may lag behind creates and deletes.
	Tagged(ctx context.Context, tag string) ([]Droplet, error)
	// Droplet returns one droplet. Errors: ErrNotFound, also for a moment after its create.
	Droplet(ctx context.Context, id int64) (Droplet, error)
}

// Machines manages droplets that are in no pool, such as load balancers.
type Machines interface {
	DropletFinder
	// CreateDroplet creates a droplet with only the template's tags. It has the errors of Droplets.Create.
	CreateDroplet(ctx context.Context, name string, t inventory.Template) (Droplet, error)
	DeleteDroplet(ctx context.Context, id int64) error
	// TagDroplet creates the tag if necessary.
	TagDroplet(ctx context.Context, id int64, tag string) error
}

// Tags manages the account's tags.
type Tags interface {
	// Tags returns how many resources have each tag.
	Tags(ctx context.Context) (map[string]int, error)
	// CreateTag succeeds if the tag exists.
	CreateTag(ctx context.Context, name string) error
	DeleteTag(ctx context.Context, name string) error
}

// Catalog reports what the account can create.
type Catalog interface {
	CheckTemplate(ctx context.Context, t inventory.Template) ([]TemplateFault, error)
	// CurrentImages returns the slugs of a distribution's images in a region, the newest first.
	CurrentImages(ctx context.Context, distribution, region string) ([]string, error)
	// DropletQuota returns a limit of 0 if the token may not read it.
	DropletQuota(ctx context.Context) (used, limit int, err error)
	VPCs(ctx context.Context) ([]VPC, error)
}

// Standing is what the cloud says about the account itself. It is zero if nothing is wrong, or if the token may not read it.
type Standing struct {
	IsLocked     bool
	IsUnverified bool   // its email address
	HasWarning   bool   // it still works, and may only have reached its droplet limit
	Message      string // the cloud's words, if any
}

// Reservations creates and releases reserved IPs.
type Reservations interface {
	ReservedIPs(ctx context.Context) ([]ReservedIP, error)
	// Reserve assigns a new IPv4 address to an active droplet, and is rejected if the droplet has one.
	Reserve(ctx context.Context, droplet int64) (netip.Addr, error)
	Release(ctx context.Context, address netip.Addr) error
}

// Projects moves droplets into projects, which are given by name or ID.
type Projects interface {
	// CheckProject returns why a project cannot be used, or "".
	CheckProject(ctx context.Context, project string) (fault string, err error)
	MoveToProject(ctx context.Context, project string, droplets []int64) error
}
