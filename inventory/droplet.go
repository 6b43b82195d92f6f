package inventory

import (
	"net/netip"
	"slices"
	"time"
)

// Phase is a stage in a droplet's life. See docs/architecture.md.
type Phase string

const (
	// Requested droplets have a name on record, and the cloud has not yet confirmed them.
	Requested Phase = "requested"
	// Booting droplets exist, and are not yet healthy on a quorum of nodes.
	Booting Phase = "booting"
	// Serving droplets get new sessions.
	Serving Phase = "serving"
	// Draining droplets get no new sessions, and finish those that they have.
	Draining Phase = "draining"
	// Deleting droplets are in no HAProxy. The cloud is asked to delete them until it says
	// that they are gone. For kept droplets (Droplet.IsKept), that is postponed.
	Deleting Phase = "deleting"
)

// Leaving says that the phase leads only out.
func (p Phase) Leaving() bool { return p == Draining || p == Deleting }

// MaxServerID is the highest Droplet.ServerID.
const MaxServerID = 999_999

// UnknownRelease is the Droplet.Release of a recovered droplet without a release tag.
const UnknownRelease = "unknown"

// Droplet is the whole record of one droplet, all that `print` shows.
type Droplet struct {
	Name  string    `json:"name"`
	Pool  string    `json:"pool"`
	Phase Phase     `json:"phase"`
	Since time.Time `json:"since"` // in this phase

	// ID is the cloud's, zero until it is known.
	ID           int64        `json:"id,omitempty"`
	Status       string       `json:"status,omitempty"` // the cloud's word: new, active, off, archive
	PrivateIPv4  netip.Addr   `json:"private_ipv4,omitzero"`
	PublicIPv4   netip.Addr   `json:"public_ipv4,omitzero"`
	PublicIPv6   netip.Addr   `json:"public_ipv6,omitzero"`
	Region       string       `json:"region"`
	Size         string       `json:"size"`
	Image        string       `json:"image"`
	PriceHourly  MicroDollars `json:"price_hourly,omitempty"`
	TemplateHash string       `json:"template_hash"`
	// ServerID is the number by which every HAProxy knows the droplet's server, 1 to
	// MaxServerID and unique among the droplets of its pool, so that consistent
	// hashing sends the same clients to it on every node. 0 is not given yet.
	ServerID uint32 `json:"server_id,omitempty"`

	// Variant names that of the pool's template from which the droplet was made; empty if the template had none.
	Variant string `json:"variant,omitempty"`
	// Placed is why it is of that variant, for people.
	Placed string `json:"placed,omitempty"`
	// Capacity is that of the variant, or the droplet's vCPUs. Weight is that of its server in HAProxy, in place of
	// DefaultWeight. Both are zero in pools without variants.
	Capacity int `json:"capacity,omitempty"`
	Weight   int `json:"weight,omitempty"`

	// Asked is when the create call in flight was sent or is about to be; zero
	// says that none is, so that one may be.
	Asked   time.Time `json:"asked,omitzero"`
	Created time.Time `json:"created"` // the record
	Active  time.Time `json:"active,omitzero"`
	Served  time.Time `json:"served,omitzero"` // first became Serving
	// UnhealthySince is since when a quorum of nodes finds the droplet down, though it serves; zero while it does not.
	UnhealthySince time.Time `json:"unhealthy_since,omitzero"`
	// Recovery is the last time that the droplet came up again; nil if there was none.
	Recovery *Recovery `json:"recovery,omitempty"`
	Adopted  bool      `json:"adopted,omitempty"` // found at the cloud, not created from this record
	// Release is the label in an adopted droplet's release tag, or UnknownRelease if a rebuild found none.
	Release string `json:"release,omitempty"`

	// Generation is that of the template from which the droplet was made; zero is the pool's first.
	Generation int64 `json:"generation,omitempty"`
	// Replaces names the droplet whose place this one was created to take.
	Replaces string `json:"replaces,omitempty"`
	// Replacements are when unhealthy droplets were replaced whose place this one has, one after the other, in the last
	// hour and the oldest first.
	Replacements []time.Time `json:"replacements,omitempty"`
	// HasRamp says that the droplet gets its whole share of requests only some time after it began to serve: a rollout made
	// it, or it took the place of another one.
	HasRamp bool `json:"ramp,omitempty"`
	// IsOnTrial marks a replacement for max_age or rebalancing until it has proved itself. No working droplet leaves for it before.
	IsOnTrial bool `json:"on_trial,omitempty"`
	// Ejection is the last one; nil if there was none lately.
	Ejection *Ejection `json:"ejection,omitempty"`

	// Boot is set while a container droplet boots.
	Boot *Boot `json:"boot,omitempty"`
	// HealthFailure is set while a worker does not pass its health command, even if a rollout has waived that.
	HealthFailure *HealthFailure `json:"health_failure,omitempty"`

	// StopRequested is when the leader decided to stop the container of a Deleting droplet, which no HAProxy has any more.
	StopRequested time.Time `json:"stop_requested,omitzero"`
	// Stopped explains why nothing waits for the container's exit any more. It is empty until then.
	Stopped string `json:"stopped,omitempty"`
	// BusySince is when a droplet that is being removed was found to run a one-off command. Its deletion waits until this is cleared.
	BusySince time.Time `json:"busy_since,omitzero"`

	// KeptBy is the generation whose rollout replaced the droplet and kept it. See IsKept.
	KeptBy int64 `json:"kept_by,omitempty"`
	// IsDiscarded means that a kept droplet can no longer return, and is being deleted.
	IsDiscarded bool `json:"discarded,omitempty"`
	// RestoredBy is the generation of the last rollback that brought the droplet back.
	RestoredBy int64 `json:"restored_by,omitempty"`
	// NeedsStart is set until the container of a restored droplet runs again. See IsRestarting.
	NeedsStart bool `json:"needs_start,omitempty"`

	// Protected says that the droplet stays until an operator takes the protection
	// away: no scale-in, no deadline and no delete request ends it.
	Protected bool `json:"protected,omitempty"`

	// Reason says why the droplet is leaving or cannot come to be, for people. Programs decide
	// by ReasonType, which records from before that member lack.
	Reason     string        `json:"reason,omitempty"`
	ReasonType DropletReason `json:"reason_type,omitempty"`
	// Cause is the Pool.Cause for which the droplet was created or, once it leaves for its pool's sake, is deleted. A droplet that
	// a rollout made has the Generation.Cause.
	Cause *Cause `json:"cause,omitempty"`

	// Upstream is set only by Upstream.Server, whose result is not a droplet record.
	Upstream *Upstream `json:"-"`

	Mod Revision `json:"-"`

	unknown unknown
}

// DropletReason is the type of a Droplet.Reason.
type DropletReason string

const (
	// ReasonRemoved says that a request named the droplet.
	ReasonRemoved DropletReason = "removed"
	// ReasonSurplus says that the pool had more droplets than it wants.
	ReasonSurplus DropletReason = "surplus"
	// ReasonUnhealthy says that the droplet did not become healthy in time.
	ReasonUnhealthy DropletReason = "unhealthy"
	// ReasonLost says that the cloud no longer has the droplet.
	ReasonLost DropletReason = "lost"
	// ReasonRefused says that the cloud refused to create the droplet.
	ReasonRefused DropletReason = "refused"
	// ReasonDown says that the droplet served, and that nodes found it down for too long.
	ReasonDown DropletReason = "down"
	// ReasonOff says that the droplet was powered off.
	ReasonOff DropletReason = "off"
	// ReasonOutlier says that the droplet answered with errors or far slower than the others of its pool.
	ReasonOutlier DropletReason = "outlier"
	// ReasonOutdated says that the pool's template has changed since the droplet was created.
	ReasonOutdated DropletReason = "outdated"
	// ReasonMisplaced says that the pool was rebalanced, and has droplets of other variants in the droplet's place.
	ReasonMisplaced DropletReason = "misplaced"
	// ReasonExpired says that the droplet was older than its pool's max_age.
	ReasonExpired DropletReason = "expired"
	// ReasonStale says that no droplet had the name when the store was restored from a copy.
	ReasonStale DropletReason = "stale"
)

// SortDroplets puts droplets in the order of `print`: by pool, then by age.
func SortDroplets(ds []*Droplet) {
	slices.SortFunc(ds, compareDroplets)
}
