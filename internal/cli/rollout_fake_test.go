package cli

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// rolloutFake has the rollout of the pool web.
type rolloutFake struct {
	doproxyv1.UnimplementedRolloutServiceServer
	*fake
	// course is what WatchRollout sends, and then the error of it.
	course []*doproxyv1.WatchRolloutResponse
	err    error
	// answer is the rollout that each request gives.
	answer      *doproxyv1.Rollout
	generations []*doproxyv1.GenerationTemplate
}

// rollingOut is a rollout with so many droplets of ten done.
func rollingOut(phase string, updated int32) *doproxyv1.Rollout {
	r := &doproxyv1.Rollout{
		Name: "pools/web/rollout", Generation: 4, Phase: phase, PhaseTime: past(5 * time.Minute), StartTime: past(12 * time.Minute), StableGeneration: 3, UndoGeneration: 3,
		Trigger: "template", Identity: "token:ci", Desired: 10, Updated: updated, Outdated: 10 - updated,
	}
	if phase == "progressing" {
		r.Starting, r.Leaving = 1, 1
	}
	return r
}

func watched(r *doproxyv1.Rollout, conditions ...*doproxyv1.Condition) *doproxyv1.WatchRolloutResponse {
	m := &doproxyv1.WatchRolloutResponse{Rollout: r, Conditions: conditions}
	if r.Phase != "complete" {
		m.Moving = []*doproxyv1.Droplet{
			{Hostname: "web-31", Id: 4202645, PrivateIpv4: "10.132.224.168", Phase: doproxyv1.Phase_PHASE_BOOTING, Status: "active", NodesLive: 3,
				Health: []*doproxyv1.ServerHealth{{Node: "nodes/lb1", Health: "up"}}},
			{Hostname: "web-9", Id: 4202111, PrivateIpv4: "10.132.224.12", Phase: doproxyv1.Phase_PHASE_DRAINING, NodesLive: 3,
				Health: []*doproxyv1.ServerHealth{{Node: "nodes/lb1", Health: "up", Sessions: 12}}},
		}
	}
	return m
}

func (f *rolloutFake) WatchRollout(req *doproxyv1.WatchRolloutRequest, stream grpc.ServerStreamingServer[doproxyv1.WatchRolloutResponse]) error {
	if err := f.begin(req); err != nil {
		return err
	}
	return f.watchRollout(req, stream)
}

func (f *rolloutFake) watchRollout(req *doproxyv1.WatchRolloutRequest, stream grpc.ServerStreamingServer[doproxyv1.WatchRolloutResponse]) error {
	for _, m := range f.course {
		if err := stream.Send(m); err != nil {
			return err
		}
	}
	return f.err
}

func (f *rolloutFake) ListGenerations(_ context.Context, req *doproxyv1.ListGenerationsRequest) (*doproxyv1.ListGenerationsResponse, error) {
	return &doproxyv1.ListGenerationsResponse{Generations: f.generations}, f.begin(req)
}

func (f *rolloutFake) change(req proto.Message) (*doproxyv1.Rollout, error) {
	if err := f.begin(req); err != nil {
		return nil, err
	}
	return f.answer, nil
}

// newRolloutChange returns the operation of a request that begins or continues the rollout.
func (f *rolloutFake) newRolloutChange(isDryRun bool) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.newChange(isDryRun, change.ForRollout("web", f.answer.GetGeneration()))
}

// continueRollout responds to a request whose operation is a field of the rollout.
func (f *rolloutFake) continueRollout(req proto.Message, isDryRun bool) (*doproxyv1.Rollout, error) {
	r, err := f.change(req)
	if r == nil {
		return nil, err
	}
	r = proto.CloneOf(r)
	if operation := f.newRolloutChange(isDryRun); operation != "" {
		r.Operation = &operation
	}
	return r, nil
}

func (f *rolloutFake) PauseRollout(_ context.Context, req *doproxyv1.PauseRolloutRequest) (*doproxyv1.Rollout, error) {
	return f.change(req)
}

func (f *rolloutFake) ResumeRollout(_ context.Context, req *doproxyv1.ResumeRolloutRequest) (*doproxyv1.Rollout, error) {
	return f.continueRollout(req, req.GetValidateOnly())
}

func (f *rolloutFake) PromoteRollout(_ context.Context, req *doproxyv1.PromoteRolloutRequest) (*doproxyv1.Rollout, error) {
	return f.continueRollout(req, req.GetValidateOnly())
}

func (f *rolloutFake) UndoRollout(_ context.Context, req *doproxyv1.UndoRolloutRequest) (*doproxyv1.UndoRolloutResponse, error) {
	r, err := f.change(req)
	m := &doproxyv1.UndoRolloutResponse{Rollout: r, RestoredGeneration: 3, Operation: f.newRolloutChange(req.GetValidateOnly()),
		Changes: []*doproxyv1.FieldChange{{Field: "image", Before: "debian-13-x64", After: "debian-12-x64"}}}
	if req.GetValidateOnly() {
		m.Forecast = tenReplaced()
	}
	return m, err
}

func (f *rolloutFake) RestartRollout(_ context.Context, req *doproxyv1.RestartRolloutRequest) (*doproxyv1.RestartRolloutResponse, error) {
	r, err := f.change(req)
	return &doproxyv1.RestartRolloutResponse{Rollout: r, Operation: f.newRolloutChange(req.GetValidateOnly())}, err
}

func tenReplaced() *doproxyv1.RolloutForecast {
	return &doproxyv1.RolloutForecast{Generation: 5, Replaces: 10, AtOnce: 3, Canaries: 1, CostHourlySurgeMicros: 26_790, CostHourlyChangeMicros: 89_300}
}

// threeGenerations are a history in which a canary was reverted.
func threeGenerations() []*doproxyv1.GenerationTemplate {
	generation := func(number int64, g *doproxyv1.Generation) *doproxyv1.Generation {
		g.Name, g.Number = api.GenerationName("web", number), number
		return g
	}
	template := &doproxyv1.Template{Region: "nyc3", Size: "s-1vcpu-1gb", Image: "debian-12-x64"}
	return []*doproxyv1.GenerationTemplate{
		{Generation: generation(3, &doproxyv1.Generation{Trigger: "revert", SameAs: 1, CreateTime: past(time.Minute), CompleteTime: past(time.Second), Droplets: 10}), Template: template},
		{Generation: generation(2, &doproxyv1.Generation{Trigger: "template", CreateTime: past(time.Hour), EndTime: past(time.Minute), Identity: "token:ci",
			Analysis: &doproxyv1.CanaryAnalysis{Verdict: "failed", Measures: []*doproxyv1.CanaryMeasure{
				{Name: "errors", Verdict: "failed", Canary: 0.3125, Stable: 0.005}, {Name: "response-time-p50", Verdict: "pending"}}}}), Template: template,
			Changes: []*doproxyv1.FieldChange{{Field: "image", Before: "debian-12-x64", After: "debian-13-x64"}, {Field: "user_data", Before: "12 bytes", After: "13 bytes"}}},
		{Generation: generation(1, &doproxyv1.Generation{Trigger: "template", CreateTime: past(72 * time.Hour), CompleteTime: past(72 * time.Hour), EndTime: past(time.Hour)}), Template: template},
	}
}
