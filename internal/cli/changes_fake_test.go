package cli

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// changesFake has the operations that the fake's responses name. Package change plans their steps, as it does for an agent.
type changesFake struct {
	// rejections are the errors of droplets that were not imported, by ID.
	rejections map[int64]*api.Error
	// changes has the steps of each operation, by ID.
	changes map[string][]change.Step
}

// newChange stores the steps of a request, and returns the name of its operation. The caller holds the lock.
func (f *fake) newChange(isDryRun bool, steps []change.Step) string {
	if isDryRun {
		return ""
	}
	if len(steps) == 0 {
		return change.OperationName(change.None)
	}

	if f.changes == nil {
		f.changes = map[string][]change.Step{}
	}
	id := "c" + strconv.Itoa(len(f.changes)+1)
	f.changes[id] = steps
	return change.OperationName(id)
}

// newApplyChange is newChange for the requests and responses of an Apply.
func (f *fake) newApplyChange(reqs []*pb.ApplyRequest, responses []*pb.ApplyResponse) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	hasChanges := slices.ContainsFunc(responses, func(m *pb.ApplyResponse) bool {
		return change.IsChanged(m.GetPool()) || len(m.GetSettings().GetChanges()) > 0
	})

	var pools, settings []change.Step
	for i, req := range reqs {
		if req.GetSettings() != nil {
			settings = change.ForSettings(req.GetSettings(), f.settings)
		} else if stored, err := f.pool(req.GetPool().GetName()); err == nil {
			asked := change.Request{HasChanges: hasChanges, HasDesired: req.GetPool().Desired != nil, IsDeploy: req.GetDeploy()}
			asked.IsRestore = req.GetFromBackup() || req.GetAwaitServingOnly()
			pools = append(pools, change.ForPool(asked, responses[i].GetPool(), f.count(stored))...)
		}
	}
	return f.newChange(reqs[0].GetValidateOnly(), slices.Concat(pools, settings))
}

// watchChange follows one step of a change, and stores no result. parts are those of its name after "changes".
func (f *fake) watchChange(parts []string, stream grpc.ServerStreamingServer[pb.Operation]) error {
	f.mu.Lock()
	steps := f.changes[parts[0]]
	f.mu.Unlock()
	number, _ := strconv.Atoi(strings.TrimSuffix(cmp.Or(strings.Join(parts[1:], "."), "1"), "."+change.Again))
	if number < 1 || number > len(steps) {
		return &api.Error{Code: codes.NotFound, Reason: api.ReasonRequestNotFound, Message: "there is no such change"}
	}

	step := steps[number-1]
	if step.Kind == change.Import {
		return f.watchImport(step.IDs, stream)
	}
	stream = stepStream{stream, f, step, steps}
	switch {
	case step.Kind.FollowsRollout():
		return f.watchNamed([]string{"pools", step.Subject, api.OperationRollout}, stream)
	case step.Kind == change.Size, step.Kind == change.Apply:
		return f.watchNamed([]string{"pools", step.Pool, string(step.Kind)}, stream)
	}
	return stream.Send(&pb.Operation{State: pb.Operation_STATE_SUCCEEDED})
}

// watchImport sends the result of an import. At most one of its droplets may have been rejected.
func (f *fake) watchImport(ids []int64, stream grpc.ServerStreamingServer[pb.Operation]) (failure error) {
	f.mu.Lock()
	m := &pb.Operation{Title: "Importing droplets into web", State: pb.Operation_STATE_SUCCEEDED}
	for _, id := range ids {
		rejection := f.rejections[id]
		if rejection == nil {
			continue
		}
		item := &pb.OperationItem{DropletId: id, Message: rejection.Message, State: pb.Operation_STATE_FAILED}
		if rejection.Code == codes.InvalidArgument {
			item.State = pb.Operation_STATE_WAITING
		}
		m.Items = append(m.Items, item)
		m.State = pb.Operation_STATE_FAILED
		failure = api.WithOutcome(rejection, api.OutcomeFailed)
	}
	f.mu.Unlock()
	return cmp.Or(stream.Send(m), failure)
}

// stepStream adds the steps of a change to the progress of one of them, and fails if another change has replaced what that waited for.
type stepStream struct {
	grpc.ServerStreamingServer[pb.Operation]
	fake  *fake
	step  change.Step
	steps []change.Step
}

func (s stepStream) Send(m *pb.Operation) error { return s.SendMsg(m) }

func (s stepStream) SendMsg(message any) (failure error) {
	m := message.(*pb.Operation)
	for _, step := range s.steps {
		m.Steps = append(m.Steps, step.Proto())
	}
	if m.GetState() == pb.Operation_STATE_SUCCEEDED {
		_, failure = s.step.Conclude(fakeState{s.fake})
	}
	if failure != nil {
		m.State = pb.Operation_STATE_FAILED
	}

	if err := s.ServerStreamingServer.Send(m); err != nil {
		return err
	}
	return failure
}

// fakeState implements change.Cluster.
type fakeState struct{ f *fake }

func (s fakeState) Pool(id string) (*pb.Pool, error) {
	s.f.mu.Lock()
	defer s.f.mu.Unlock()
	p, err := s.f.pool(api.PoolName(id))
	if err != nil {
		return nil, err
	}
	return s.f.count(p), nil
}

func (s fakeState) Settings() (*pb.Settings, error) {
	s.f.mu.Lock()
	defer s.f.mu.Unlock()
	return s.f.settings, nil
}
