package observe

import (
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// CreateWindow is how long an entry of Pool.Creates counts: an hour from the end of its
// minute, and another minute for the call.
const CreateWindow = time.Hour + 2*time.Minute

// lateCreateSpan returns the period, possibly empty, in which IsLateCreate holds.
func lateCreateSpan(d *inventory.Droplet) (from, until time.Time) {
	if d.Adopted || d.Created.IsZero() {
		return from, until
	}
	return d.Created.Truncate(time.Minute).Add(CreateWindow), d.Active.Add(time.Hour)
}

// IsLateCreate reports whether a droplet became active within the hour although its entry in Pool.Creates has expired.
func (v *View) IsLateCreate(d *inventory.Droplet) bool {
	from, until := lateCreateSpan(d)
	return !v.Now.Before(from) && v.Now.Before(until)
}
