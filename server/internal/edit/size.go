package edit

import (
	"cmp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
	"github.com/doproxy/doproxy/server/internal/apierror"
)

// DefaultHold is how long a size that somebody sets holds against the autoscaler.
const DefaultHold = time.Hour

// SourceRequest is the SizeOverride.Source of requests by people.
const SourceRequest = "request"

// SetOverride sets or replaces the override of one source, and a size that it requires now, so that
// droplets are created before the autoscaler's next pass. next is not shared.
func SetOverride(st *inventory.State, next *inventory.Pool, o inventory.SizeOverride) {
	next.Overrides = append(WithoutOverride(next.Overrides, o.Source), o)
	if size := min(o.Size, next.Max); o.IsFixed || size > next.Desired {
		next.UnboundedSize = new(next.SizeWithoutBounds())
		setDesired(next, max(size, next.Min))
	}
	scalein.Allow(next, st.PoolDroplets(next.Name))
}

func WithoutOverride(overrides []inventory.SizeOverride, source string) []inventory.SizeOverride {
	return slices.DeleteFunc(slices.Clone(overrides), func(o inventory.SizeOverride) bool { return o.Source == source })
}

// WithRequestAtMost lowers the size that people have asked for to n: the autoscaler would replace what they delete.
func WithRequestAtMost(overrides []inventory.SizeOverride, n int) []inventory.SizeOverride {
	overrides = slices.Clone(overrides)
	for i := range overrides {
		if o := &overrides[i]; o.Source == SourceRequest {
			o.Size = min(o.Size, n)
		}
	}
	return overrides
}

// setDesired records that a request set how many droplets a pool is to have, if that differs.
func setDesired(next *inventory.Pool, n int) {
	if next.Desired != n {
		next.Desired, next.DesiredBy, next.DesiredAt = n, inventory.DesiredByRequest, time.Now().UTC().Truncate(time.Millisecond)
	}
}

// Hold says how a size that somebody requests holds against the autoscaler.
type Hold struct {
	Duration time.Duration // zero is DefaultHold
	IsFixed  bool
}

// Resize is a copy of the pool that wants n droplets.
func Resize(st *inventory.State, p *inventory.Pool, n int64) (*inventory.Pool, error) {
	if n < int64(p.Min) || n > int64(p.Max) {
		return nil, apierror.OutOfBounds(p, n)
	}
	next := *p
	setDesired(&next, int(n))
	st.ShiftDesired(p, &next)
	scalein.Allow(&next, st.PoolDroplets(next.Name))
	return &next, nil
}

// ResizeWithHold is want for a number that holds against the pool's autoscaler, if that changes the size. One
// that removes droplets does so itself when the load allows it: a lower number removes none at once.
func ResizeWithHold(st *inventory.State, p *inventory.Pool, n int64, h Hold) (*inventory.Pool, error) {
	next, err := Resize(st, p, n)
	if err != nil || !p.Autoscaling.ChangesSize() {
		return next, err
	}
	if p.Autoscaling.Mode == inventory.AutoscalingOn {
		next.Desired, next.DesiredBy, next.DesiredAt = p.Desired, p.DesiredBy, p.DesiredAt
		if !p.Autoscaling.HasMeasure() && !h.IsFixed { // no load will ever allow it
			next.UnboundedSize = new(min(p.SizeWithoutBounds(), int(n)))
		}
	}
	until := time.Now().UTC().Truncate(time.Second).Add(cmp.Or(h.Duration, DefaultHold))
	SetOverride(st, next, inventory.SizeOverride{Source: SourceRequest, Size: int(n), IsFixed: h.IsFixed, Until: until})
	return next, nil
}
