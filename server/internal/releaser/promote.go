package releaser

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/view"
)

// promotedContainer returns the container of the pool ImageFrom, if the caller may read that pool and its image may be promoted.
func (w *Request) promotedContainer(ctx context.Context, st *inventory.State) (*inventory.Container, error) {
	identity := auth.FromContext(ctx)
	if err := identity.CheckPromotion(w.ImageFrom); err != nil { // before any error describes the source
		return nil, err
	}

	source := st.Pools.Get(w.ImageFrom)
	switch field, value := w.Prefix+"image_from", api.PoolName(w.ImageFrom); {
	case source == nil:
		return nil, apierror.PoolNotFound(w.ImageFrom)
	case source.Template.Source() != "":
		return nil, api.Invalid(field, value, "is a linked pool: name the pool that it takes its release from")
	case containerOf(source).Digest == "":
		return nil, api.Invalid(field, value, "has no container image: name a pool that runs one")
	}

	if obstacle := release.PromotionObstacle(st, source); obstacle != "" {
		return nil, notPromotable(source, obstacle)
	}
	if isFailingNow(st, source, time.Now()) {
		return nil, notPromotable(source, release.SourceFails)
	}
	return source.Template.Container, nil
}

// isFailingNow reports whether a pool fails its health checks or its requests. The errors that a release has just fixed do not count,
// because a pipeline promotes that fix immediately.
func isFailingNow(st *inventory.State, p *inventory.Pool, now time.Time) bool {
	evidence := view.KnownFailure(st, p, change.Baseline{}, now)
	if evidence.GetBasis() == string(inventory.BasisClients) {
		return !release.MayCountReplacedDroplets(st, p, now)
	}
	return evidence != nil
}

func notPromotable(source *inventory.Pool, obstacle release.Obstacle) error {
	reason, fix := obstacle.Explain(source.Name)
	return &api.Error{
		Code: codes.FailedPrecondition, Reason: api.ReasonNotPromotable, Subject: api.PoolName(source.Name), Claim: api.NothingChanged,
		Message: fmt.Sprintf("cannot promote the image of pool %s: %s", source.Name, reason), Metadata: map[string]string{"fix": fix},
	}
}
