package operationservice

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/progress"
)

// dropletsOperation follows the droplets in the stored result of a create or delete request. It returns nil for any other result.
func (s *Service) dropletsOperation(result json.RawMessage) operation {
	var made progress.Creation
	if json.Unmarshal(result, &made) == nil && made.Count > 0 {
		f := progress.CreateFollower{Creation: made, ActiveRollout: s.Views.ActiveRollout}
		return func(st *inventory.State, _ time.Time) (m *pb.Operation, next time.Time, err error) {
			if f.Last, err = f.Progress(st); f.Last != nil {
				m = api.CreateOperation(f.Last)
			}
			return m, next, err
		}
	}

	var gone progress.Deletion
	if json.Unmarshal(result, &gone) != nil || len(gone.Droplets) == 0 {
		return nil
	}
	f := progress.NewDeleteFollower(gone)
	return withKilledWorkers(func(st *inventory.State, _ time.Time) (m *pb.Operation, next time.Time, err error) {
		if f.Last = f.Progress(st); !f.Last.Done {
			err = f.CheckRejected(st)
		}
		return api.DeleteOperation(f.Last), next, err
	}, gone.Pools()...)
}

// dropletsStep is dropletsOperation, but fails if the pool has kept surplus droplets instead of creating the requested ones.
func (s *Service) dropletsStep(step change.Step) operation {
	droplets := s.dropletsOperation(step.Data)
	switch {
	case droplets == nil:
		return constant(nil, nil)
	case step.Kind == change.Delete:
		return droplets
	}
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		m, next, err := droplets(st, now)
		if p := m.GetProgress(); p.GetDone() && p.GetServing() < p.GetTotal() {
			err = change.Failed(fmt.Sprintf("%d of %d droplets were not created: the pool keeps its surplus droplets instead",
				p.GetTotal()-p.GetServing(), p.GetTotal()), "see `doproxy status`")
		}
		return m, next, err
	}
}
