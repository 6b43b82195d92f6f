package operationservice

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/fleet"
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

// eventDelay is how long after a rejected import its event may be recorded.
const eventDelay = 10 * time.Second

// importStep waits until each droplet serves, or has left the pool and its pending imports.
func (s *Service) importStep(step change.Step) operation {
	var end time.Time
	return func(st *inventory.State, now time.Time) (m *pb.Operation, next time.Time, err error) {
		p, err := s.Store.FindPool(st, step.Pool, "")
		if err != nil {
			return nil, next, err
		}
		serving, lost := importProgress(st, p, step.IDs)
		m = inProgress(api.PoolName(p.Name), "Importing droplets into "+p.Name)
		m.Message = fmt.Sprintf("serving %d/%d", serving, len(step.IDs))
		switch {
		case serving == len(step.IDs):
			m.State = pb.Operation_STATE_SUCCEEDED
			return m, next, nil
		case serving+len(lost) < len(step.IDs):
			return m, next, nil
		}

		if end = cmp.Or(end, now.Add(eventDelay)); now.Before(end) {
			return m, end, nil
		}
		return m, next, importError(st, p.Name, lost)
	}
}

func importProgress(st *inventory.State, p *inventory.Pool, ids []int64) (serving int, lost []int64) {
	reports := api.ReportsOf(st, nil)
	byID := map[int64]*inventory.Droplet{}
	for _, d := range st.PoolDroplets(p.Name) {
		byID[d.ID] = d
	}
	for _, id := range ids {
		switch d := byID[id]; {
		case slices.Contains(p.Import, id):
		case d == nil, d.Phase.Leaving():
			lost = append(lost, id)
		case d.Phase == inventory.Serving && reports.CountServing(d) == len(reports.Nodes):
			serving++
		}
	}
	return serving, lost
}

// importError has a line for each droplet that was not imported, and their code if they all have the same.
func importError(st *inventory.State, pool string, lost []int64) error {
	all := importRejection(st, pool, lost[0])
	var lines []string
	for _, id := range lost {
		one := importRejection(st, pool, id)
		if one.Code != all.Code {
			all = &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonOperationStopped}
		}
		lines = append(lines, fmt.Sprintf("%d was not imported into %s: %s", id, pool, one.Message))
	}
	all.Subject = api.PoolName(pool)
	all.Message = strings.Join(lines, "\n")
	return all
}

func importRejection(st *inventory.State, pool string, id int64) *api.Error {
	for _, e := range slices.Backward(st.Events) {
		switch why := e.Parameters[fleet.ParameterReason]; {
		case e.Pool != pool, e.Parameters[fleet.ParameterDropletID] != strconv.FormatInt(id, 10):
		case e.Type == fleet.EventImportUnconfirmed:
			return &api.Error{Code: codes.InvalidArgument, Reason: api.ReasonInvalid, Message: why}
		case e.Type == fleet.EventImportRefused && e.Parameters[fleet.ParameterMissing] == "true":
			return &api.Error{Code: codes.NotFound, Reason: api.ReasonDropletNotFound, Message: why}
		case e.Type == fleet.EventImportRefused:
			return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonOperationStopped, Message: why}
		}
	}
	return &api.Error{Code: codes.Aborted, Reason: api.ReasonOverridden, Message: "it was removed before it started serving"}
}
