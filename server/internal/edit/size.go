package edit

import (
	"cmp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
	"github.com/doproxy/doproxy/server/internal/apierror"
)

// DefaultHold is how long a requested size overrides the autoscaler.
const DefaultHold = time.Hour

// SourceRequest is the SizeOverride.Source of manual requests.
const SourceRequest = "request"

// SetOverride replaces a source's override and resizes the pool if necessary, without waiting for the autoscaler. It modifies next.
func SetOverride(st *inventory.State, next *inventory.Pool, o inventory.SizeOverride) {
	next.Overrides = append(WithoutOverride(next.Overrides, o.Source), o)
	if size := min(o.Size, next.Max); !next.IsStopped() && (o.IsFixed || size > next.Desired) {
		next.UnboundedSize = new(next.SizeWithoutBounds())
		setDesired(next, max(size, next.Min))
	}
	scalein.Allow(next, st.PoolDroplets(next.Name))
}

// WithoutOverride returns a copy without a source's override.
func WithoutOverride(overrides []inventory.SizeOverride, source string) []inventory.SizeOverride {
	return slices.DeleteFunc(slices.Clone(overrides), func(o inventory.SizeOverride) bool { return o.Source == source })
}

// WithRequestAtMost caps the manual override at n, so that the autoscaler does not replace deleted droplets.
func WithRequestAtMost(overrides []inventory.SizeOverride, n int) []inventory.SizeOverride {
	overrides = slices.Clone(overrides)
	for i := range overrides {
		if o := &overrides[i]; o.Source == SourceRequest {
			o.Size = min(o.Size, n)
		}
	}
	return overrides
}

// setDesired sets the desired size and attributes a change to a request.
func setDesired(next *inventory.Pool, n int) {
	if next.Desired != n {
		next.Desired, next.DesiredBy, next.DesiredAt = n, inventory.DesiredByRequest, timing.StampNow()
	}
}

// Hold describes how a requested size overrides the autoscaler.
type Hold struct {
	Duration time.Duration // zero is DefaultHold
	IsFixed  bool
}

// Resize returns a copy of the pool with a desired size of n.
func Resize(st *inventory.State, p *inventory.Pool, n int64) (*inventory.Pool, error) {
	if p.IsStopped() {
		return nil, apierror.WorkStopped(p, cmp.Or(st.WorkStoppedBy(p), p))
	}
	if n < int64(p.Min) || n > int64(p.Max) {
		return nil, apierror.OutOfBounds(p, n)
	}
	next := *p
	setDesired(&next, int(n))
	st.ShiftDesired(p, &next)
	scalein.Allow(&next, st.PoolDroplets(next.Name))
	return &next, nil
}

// ResizeWithHold is Resize plus an override if the pool autoscales. An autoscaler that may scale in does so when the load allows, so a
// lower minimum removes no droplet immediately.
func ResizeWithHold(st *inventory.State, p *inventory.Pool, n int64, h Hold) (*inventory.Pool, error) {
	next, err := Resize(st, p, n)
	if err != nil || !p.Autoscaling.ChangesSize() {
		return next, err
	}
	if p.Autoscaling.Mode == inventory.AutoscalingOn {
		next.Desired, next.DesiredBy, next.DesiredAt = p.Desired, p.DesiredBy, p.DesiredAt
		if !p.Autoscaling.HasMeasure() && !h.IsFixed { // without a metric it would never scale in
			next.UnboundedSize = new(min(p.SizeWithoutBounds(), int(n)))
		}
	}
	until := time.Now().UTC().Truncate(time.Second).Add(cmp.Or(h.Duration, DefaultHold))
	SetOverride(st, next, inventory.SizeOverride{Source: SourceRequest, Size: int(n), IsFixed: h.IsFixed, Until: until})
	return next, nil
}
