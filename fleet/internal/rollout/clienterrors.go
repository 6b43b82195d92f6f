package rollout

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// Prober sends a droplet the request that a client would under a state, and returns its failure, if any.
type Prober = func(context.Context, *inventory.State, *inventory.Droplet) (isKnown bool, failure error)

// breakingStatuses are the client errors that a wrong header causes. A 401 or 403 may be the purpose of a change.
var breakingStatuses = []verdict.ClientError{http.StatusBadRequest, http.StatusNotFound, http.StatusMisdirectedRequest}

// failingNewClientErrors returns a prober for which one of breakingStatuses is a failure, if the droplet has no error under the state
// without the change.
func failingNewClientErrors(send Prober, without *inventory.State) Prober {
	return func(ctx context.Context, s *inventory.State, d *inventory.Droplet) (bool, error) {
		isKnown, failure := send(ctx, s, d)
		status, _ := errors.AsType[verdict.ClientError](failure)
		if s == without || !slices.Contains(breakingStatuses, status) {
			return isKnown, failure
		}

		if isCompared, previous := send(ctx, without, d); isCompared && previous == nil {
			return true, errors.New(failure.Error()) // it is no longer a ClientError
		}
		return isKnown, failure
	}
}
