package release

import (
	"time"

	"github.com/doproxy/doproxy/internal/model/healthcheck"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// rejectionLimit is how long an application may reject the default health check before its boot fails.
const rejectionLimit = time.Minute

// rejectedCheck returns the result of the default health check, if a new template's application rejects it on every node. Some servers
// respond with 404 while they load, so a pool that sets its own path or deadline gets the whole deadline.
func (in input) rejectedCheck(d *inventory.Droplet) (check string, isRejected bool) {
	hasOwnSettings := in.pool.BackendOf(d).HealthPath != "" || in.pool.Policy.BootDeadline != 0
	if hasOwnSettings || d.Adopted || release.IsBootExcused(in.state, d) {
		return "", false
	}
	for n := range in.state.Nodes.Values() {
		if check = n.Health(d).Check; !healthcheck.IsRejection(check) {
			return "", false
		}
	}
	return check, check != ""
}

func describeRejection(check string) string {
	return "the health check of / gets " + healthcheck.Describe(check, 0) + "; " + healthcheck.Suggest(check)
}

// withRejection returns the observation after a request during which the application did or did not reject its health check.
func (o observation) withRejection(isRejected bool, now time.Time) observation {
	if !isRejected {
		o.rejected = time.Time{}
	} else if o.rejected.IsZero() {
		o.rejected = now
	}
	return o
}

// rejectedFor returns how long the application has been seen to reject its health check. Slow requests do not shorten it.
func (o observation) rejectedFor() time.Duration {
	if o.rejected.IsZero() {
		return 0
	}
	return o.sent.Sub(o.rejected)
}
