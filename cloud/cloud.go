// Package cloud defines what the leader's controllers need from a cloud. Adapters,
// such as cloud/digitalocean, implement it.
package cloud

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// MaxCreate is how many droplets one create call may ask for.
// Source: DigitalOcean API v2, POST /v2/droplets, "names": at most 10.
const MaxCreate = 10

// Errors that adapters translate their own into. Compare with errors.Is.
var (
	// ErrNotFound means that the cloud says that the thing does not exist.
	ErrNotFound = errors.New("not found")
	// ErrAmbiguous means that the call may have taken effect or not: it timed out, its
	// connection broke, or the cloud answered with a fault of its own.
	ErrAmbiguous = errors.New("outcome unknown")
	// ErrLagging is an ErrAmbiguous for a response that does not show a recent change yet, as is usual for a while.
	ErrLagging = fmt.Errorf("%w", ErrAmbiguous)
	// ErrThrottled means that the call was refused because of the account's request
	// limit: nothing was done. The error is a *ThrottledError.
	ErrThrottled = errors.New("rate limit reached")
	// ErrCapacity means that a create was refused because the cloud has no room at present for
	// droplets of this size in this region. Nothing was done. Another size or region may be had
	// now, and this one later. The error is a *RefusedError with the cloud's words.
	ErrCapacity = errors.New("no capacity")
)

// RefusedError means that the cloud refused a call and did nothing.
type RefusedError struct {
	Status  int    // HTTP status
	ID      string // the cloud's short name for the error, such as unprocessable_entity
	Message string // the cloud's words
	// Field is what must be changed before the same call can succeed, as doproxy.yml
	// names it: one of a pool's template, such as template.image, or
	// inventory.TokenField. It is empty when the call may succeed later as it is.
	Field string
	// Capacity is true when the cloud has no room at present for what was asked. It says nothing
	// when Field is set: a size that is retired everywhere is also "not available".
	Capacity bool
}

func (e *RefusedError) Error() string {
	return fmt.Sprintf("rejected by the cloud: %s (%s, status %d)", e.Message, e.ID, e.Status)
}

// Is makes RefusedError an ErrCapacity if the same call may succeed once there is room.
func (e *RefusedError) Is(target error) bool {
	return target == ErrCapacity && e.Capacity && e.Field == ""
}

// IsRefused reports whether the cloud rejected a call with a status, such as 409.
func IsRefused(err error, status int) bool {
	refused, ok := errors.AsType[*RefusedError](err)
	return ok && refused.Status == status
}

// IsFailure reports whether an error is one of the API itself: a server error, a proxy's page, or no response.
func IsFailure(err error) bool {
	_, isBusy := errors.AsType[*BusyError](err)
	return errors.Is(err, ErrAmbiguous) && !isBusy && !errors.Is(err, ErrLagging)
}

// StatusPageFix says what to do while the API fails.
const StatusPageFix = "see DigitalOcean's status page, https://status.digitalocean.com"

// DropletLimitFix says what to do when the account has reached its droplet limit.
const DropletLimitFix = "request a higher limit at https://cloud.digitalocean.com/limits, or delete other droplets"

// TierFix says what to do when a size is above the account's tier.
const TierFix = "request a higher tier at https://cloud.digitalocean.com/limits"

// IsDropletLimit reports whether the message of a rejected create says that the account is full. DigitalOcean has no id for that, only the
// message "creating this/these droplet(s) will exceed your droplet limit".
func IsDropletLimit(message string) bool {
	return strings.Contains(strings.ToLower(message), "droplet limit")
}

// BusyError means that the cloud refused a call because an event is pending. Nothing was
// done, but the pending event may be an earlier call whose outcome is unknown: errors.Is
// reports it as an ErrAmbiguous.
type BusyError struct {
	// Droplet is true when the event is one of the droplet, such as a backup, which may
	// take many minutes, and false when it is one of the address.
	Droplet bool
	Message string // the cloud's words
}

func (e *BusyError) Error() string { return "temporarily rejected: " + e.Message }

// Is makes BusyError an ErrAmbiguous.
func (e *BusyError) Is(target error) bool { return target == ErrAmbiguous }

// NotOurs is the ID of a RefusedError from Get or Adopt: the droplet exists, and does
// not have the cluster's tag, or has another cluster's.
const NotOurs = "not_ours"

// NotOptedIn is the ID of a RefusedError from Adopt: the droplet does not have the
// pool's tag, and the request does not allow that. The message has its name, image and
// creation date.
const NotOptedIn = "not_opted_in"

// ThrottledError is an ErrThrottled with the time from which calls may be retried.
type ThrottledError struct{ Until time.Time }

func (e *ThrottledError) Error() string {
	return fmt.Sprintf("%v until %s", ErrThrottled, e.Until.UTC().Format(time.RFC3339))
}

// Is makes ThrottledError an ErrThrottled.
func (e *ThrottledError) Is(target error) bool { return target == ErrThrottled }

// Droplet is a droplet as the cloud reports it. A field with its zero value was absent from
// the answer or had an impossible value: it does not contradict what was known before.
type Droplet struct {
	inventory.Droplet // Name, Pool (from the tag; empty without), ID, Status, addresses, Region, Size, Image, PriceHourly, Created
	Tags              []string
	VPC               string
	// Problem names the impossible values of the answer, for people; it is empty if there
	// are none. They are left out of the other fields. A droplet with a problem exists, and
	// nothing more may be concluded from it.
	Problem string
}

// CreateRequest asks for one droplet for each name.
type CreateRequest struct {
	Names    []string // 1 to MaxCreate
	Pool     string
	Template inventory.Template
	// Generation and TemplateHash are those of the droplets' records, which a mirror may not have yet. Only containers need them.
	Generation   int64
	TemplateHash string
}

// Metrics reads what DigitalOcean's agent reports of droplets whose template has monitoring.
type Metrics interface {
	// DropletMetric returns a droplet's value of one of inventory's metrics cpu, memory and load, as
	// of the last minutes. The error is ErrNoMetric if none was reported.
	DropletMetric(ctx context.Context, id int64, metric string) (float64, error)
}

// ErrNoMetric means that the cloud has no value of a droplet's metric: the droplet is young, or its
// agent does not report.
var ErrNoMetric = errors.New("no value was reported: is monitoring enabled in the pool's template?")

// AdoptRequest asks to tag a droplet as one of the cluster and its pool. The droplet lacks the
// cluster's tag because it was created elsewhere, or lost it.
type AdoptRequest struct {
	ID   int64
	Pool string
	// Untagged allows a droplet without the pool's tag. Otherwise that tag must prove that the
	// droplet belongs to the pool, since an id alone may be that of any droplet of the account.
	Untagged bool
}

// Droplets manages the droplets of one cluster: the adapter tags what it creates with the
// cluster's uid and the pool, and neither lists nor deletes any other droplet. Every call
// obeys its context and never repeats a request.
type Droplets interface {
	// Create creates droplets. Errors: *RefusedError, which is an ErrCapacity if there is no room
	// for them, ErrThrottled, ErrAmbiguous.
	Create(ctx context.Context, req CreateRequest) ([]Droplet, error)
	// List returns all droplets or an error, never a part. It may lag behind Create and Delete.
	List(ctx context.Context) ([]Droplet, error)
	// Get returns one droplet by id. Errors: ErrNotFound; ErrAmbiguous in its place for a droplet
	// that was just created. A droplet that lacks the cluster's tag is returned together with a *RefusedError.
	Get(ctx context.Context, id int64) (Droplet, error)
	// Adopt tags a droplet as one of this cluster and pool. Errors: ErrNotFound,
	// *RefusedError (also when it has another cluster's or pool's tag, or NotOptedIn).
	Adopt(ctx context.Context, req AdoptRequest) error
	// PowerOn asks to power a droplet on, which List or Get must have returned recently. The outcome shows in later
	// answers. Errors: ErrNotFound, *RefusedError.
	PowerOn(ctx context.Context, id int64) error
	// Delete deletes a droplet, which List or Get must have returned recently.
	// ErrNotFound means that it is gone already.
	Delete(ctx context.Context, id int64) error
}
