package fleet

import (
	"errors"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
)

// errTooNew replaces a 404 about a droplet that was just created, so that the call is retried. The cloud's client knows only of
// its own creates, and not of those of the previous leader.
var errTooNew = errors.New("not found, which DigitalOcean may report right after a create")

// retryEarlyNotFound wraps end, replacing a 404 that does not prove that the droplet is gone with errTooNew.
func retryEarlyNotFound[Q, A any](c *controller, id func(Q) int64, end func(Q, control.Answer[A])) func(Q, control.Answer[A]) {
	return func(about Q, a control.Answer[A]) {
		if errors.Is(a.Err, cloud.ErrNotFound) && c.view(a.Ended).IsTooNew(id(about), a.Sent) {
			a.Err = errTooNew
		}
		end(about, a)
	}
}
