package operationservice

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/rpc/code"
	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// eventDelay is how long after a rejected import its event may be recorded.
const eventDelay = 10 * time.Second

// importWait waits until each droplet serves, or has left the pool and its pending imports. Its items are the droplets that do not serve:
// running, failed, or waiting for a confirmation.
type importWait struct {
	step change.Step
	// begun is the revision of the request. Earlier events are about other imports.
	begun inventory.Revision
	// rejections are by droplet ID. They are kept, because a state has only the latest events.
	rejections map[int64]*api.Error
	// end is when a lost droplet without an event counts as removed.
	end time.Time
}

func (w *importWait) evaluate(st *inventory.State, _ status, now time.Time) status {
	p := st.Pools.Get(w.step.Pool)
	w.collectRejections(st)
	pending, lost := importProgress(st, p, w.step.IDs)

	m := inProgress(api.PoolName(p.Name), "Importing droplets into "+p.Name)
	m.Message = fmt.Sprintf("serving %d/%d", len(w.step.IDs)-len(pending)-len(lost), len(w.step.IDs))
	m.Conditions = importBlockers(st, p.Name)
	if len(pending)+len(lost) == 0 {
		m.State = pb.Operation_STATE_SUCCEEDED
		return status{op: m}
	}

	result := status{op: m}
	if len(pending) == 0 {
		w.end = cmp.Or(w.end, now.Add(eventDelay))
		lacksEvent := slices.ContainsFunc(lost, func(id int64) bool { return w.rejections[id] == nil })
		if lacksEvent && now.Before(w.end) {
			result.next = w.end
		} else {
			result.err = w.fail(lost)
		}
	}
	for _, id := range slices.Concat(pending, lost) {
		m.Items = append(m.Items, importItem(id, w.rejections[id]))
	}
	return result
}

// importProgress returns the droplets that may still begin to serve, and those that cannot.
func importProgress(st *inventory.State, p *inventory.Pool, ids []int64) (pending, lost []int64) {
	reports := api.ReportsOf(st, nil)
	byID := map[int64]*inventory.Droplet{}
	for _, d := range st.PoolDroplets(p.Name) {
		byID[d.ID] = d
	}
	for _, id := range ids {
		switch d := byID[id]; {
		case slices.Contains(p.Import, id):
			pending = append(pending, id)
		case d == nil, d.Phase.Leaving():
			lost = append(lost, id)
		case d.Phase != inventory.Serving, reports.CountServing(d) != len(reports.Nodes):
			pending = append(pending, id)
		}
	}
	return pending, lost
}

// importBlockers returns the conditions that delay a pool's imports.
func importBlockers(st *inventory.State, pool string) (all []*pb.Condition) {
	if st.Report == nil {
		return nil
	}
	for _, c := range st.Report.Conditions {
		if c.Type == condition.ImportWaiting && c.Pool == pool {
			all = append(all, api.ConditionToProto(c))
		}
	}
	return all
}

// importItem describes a droplet that does not serve. rejection may be nil.
func importItem(id int64, rejection *api.Error) *pb.OperationItem {
	item := &pb.OperationItem{Name: strconv.FormatInt(id, 10), DropletId: id, State: pb.Operation_STATE_RUNNING}
	if rejection == nil {
		return item
	}
	item.Message = rejection.Message
	item.State = pb.Operation_STATE_FAILED
	if needsConfirmation(rejection) {
		item.State = pb.Operation_STATE_WAITING
	}
	return item
}

func (w *importWait) collectRejections(st *inventory.State) {
	for _, e := range st.Events {
		if e.Pool != w.step.Pool || e.Mod <= w.begun {
			continue
		}
		if rejection := importRejection(e); rejection != nil {
			id, _ := strconv.ParseInt(e.Parameters[condition.ParameterDropletID], 10, 64)
			w.rejections[id] = rejection
		}
	}
}

// importRejection returns the error that an event gives an import, or nil.
func importRejection(e inventory.Event) *api.Error {
	switch why := e.Parameters[condition.ParameterReason]; {
	case e.Type == condition.ImportUnconfirmed:
		return &api.Error{Code: codes.InvalidArgument, Reason: api.ReasonInvalid, Message: why}
	case e.Type != condition.ImportRefused:
		return nil
	case e.Parameters[condition.ParameterMissing] == "true":
		return &api.Error{Code: codes.NotFound, Reason: api.ReasonDropletNotFound, Message: why}
	default:
		return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonOperationStopped, Message: why}
	}
}

func needsConfirmation(rejection *api.Error) bool { return rejection.Code == codes.InvalidArgument }

// fail records the lost droplets without an event as removed, and returns an error with a line for each lost droplet.
func (w *importWait) fail(lost []int64) error {
	removed := &api.Error{Code: codes.Aborted, Reason: api.ReasonOverridden, Message: "it was removed before it started serving"}
	var all []*api.Error
	var lines []string
	for _, id := range lost {
		w.rejections[id] = cmp.Or(w.rejections[id], removed)
		all = append(all, w.rejections[id])
		lines = append(lines, fmt.Sprintf("%d was not imported into %s: %s", id, w.step.Pool, w.rejections[id].Message))
	}

	err := commonError(all)
	err.Subject = api.PoolName(w.step.Pool)
	err.Message = strings.Join(lines, "\n")
	if others := slices.DeleteFunc(all, needsConfirmation); len(others) > 0 && len(others) < len(lost) {
		err.Metadata = map[string]string{change.MetadataCodeIfConfirmed: code.Code(commonError(others).Code).String()}
	}
	return err
}

// commonError returns an error without a message, which has the code and reason of some errors if they all have the same.
func commonError(all []*api.Error) *api.Error {
	if slices.ContainsFunc(all, func(e *api.Error) bool { return e.Code != all[0].Code }) {
		return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonOperationStopped}
	}
	return &api.Error{Code: all[0].Code, Reason: all[0].Reason}
}
