package operationservice

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/progress"
)

// dropletWaits follows the droplets in the stored result of a create or delete request. It returns nil for any other result.
func (s *Service) dropletWaits(result json.RawMessage) waits {
	var made progress.Creation
	if json.Unmarshal(result, &made) == nil && made.Count > 0 {
		return waits{createWait{&progress.CreateFollower{Creation: made, ActiveRollout: s.Views.ActiveRollout}}}
	}
	var gone progress.Deletion
	if json.Unmarshal(result, &gone) == nil && len(gone.Droplets) > 0 {
		return waits{deleteWait{progress.NewDeleteFollower(gone)}, newKilledWorkers(gone.Pools()...)}
	}
	return nil
}

// createWait waits until the requested droplets serve.
type createWait struct{ follower *progress.CreateFollower }

func (w createWait) evaluate(st *inventory.State, _ status, _ time.Time) (s status) {
	if w.follower.Last, s.err = w.follower.Progress(st); w.follower.Last != nil {
		s.op = api.CreateOperation(w.follower.Last)
	}
	return s
}

// deleteWait waits until the requested droplets are gone.
type deleteWait struct{ follower *progress.DeleteFollower }

func (w deleteWait) evaluate(st *inventory.State, _ status, _ time.Time) (s status) {
	if w.follower.Last = w.follower.Progress(st); !w.follower.Last.Done {
		s.err = w.follower.CheckRejected(st)
	}
	s.op = api.DeleteOperation(w.follower.Last)
	return s
}

// allCreated fails if the pool has kept surplus droplets instead of creating the requested ones.
type allCreated struct{ eager }

func (allCreated) evaluate(_ *inventory.State, prior status, _ time.Time) status {
	if p := prior.op.GetProgress(); p.GetDone() && p.GetServing() < p.GetTotal() {
		prior.err = change.Failed(fmt.Sprintf("%d of %d droplets were not created: the pool keeps its surplus droplets instead",
			p.GetTotal()-p.GetServing(), p.GetTotal()), "see `doproxy status`")
	}
	return prior
}
