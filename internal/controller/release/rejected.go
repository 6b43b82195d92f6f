package release

import (
	"time"

	"github.com/doproxy/doproxy/internal/model/healthcheck"
	"github.com/doproxy/doproxy/inventory"
)

// rejectionLimit is how long an application may reject the default health check before its boot fails.
const rejectionLimit = time.Minute

// rejectedCheck returns the result of the default health check, if a new template's application rejects it on every node. Some servers
// respond with 404 while they load, so a pool that sets its own path or deadline gets the whole deadline.
func (in input) rejectedCheck(d *inventory.Droplet) (check string, isRejected bool) {
	hasOwnSettings := in.pool.BackendOf(d).HealthPath != "" || in.pool.Policy.BootDeadline != 0
	if hasOwnSettings || d.Adopted || in.isExcused(d) {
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
