package releases_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/cloud/dosim"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/test/agenttest"
)

// result is how a watch has ended.
type result struct {
	Code            codes.Code
	Reason, Outcome string
}

var (
	complete        = result{Outcome: "complete"}
	rolledBack      = result{codes.Aborted, api.ReasonOverridden, "rolled-back"}
	superseded      = result{codes.Aborted, api.ReasonOverridden, "superseded"}
	failed          = result{codes.FailedPrecondition, api.ReasonOperationStopped, "failed"}
	failing         = result{codes.FailedPrecondition, api.ReasonOperationStopped, "failing"}
	migrationFailed = result{codes.FailedPrecondition, api.ReasonOperationStopped, "migration-failed"}

	failsMigration = dosim.Behaviour{Container: dosim.ContainerBehaviour{ReleaseExitCode: 3}}
)

// toEnd returns the last message of a stream, and the result that its status gives.
func toEnd[M any](stream grpc.ServerStreamingClient[M], err error) (last *M, r result) {
	for err == nil {
		var m *M
		if m, err = stream.Recv(); err == nil {
			last = m
		}
	}
	if errors.Is(err, io.EOF) {
		return last, r
	}
	r.Code = status.Code(err)
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok {
			r.Reason = info.GetReason()
			r.Outcome = info.GetMetadata()["outcome"]
		}
	}
	return last, r
}

func (s site) wantResult(name string, want result) {
	s.t.Helper()
	s.wantResultOn(s.Leader(), name, want)
}

func (s site) wantResultOn(n *agenttest.Node, name string, want result) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), 20*time.Minute)
	defer cancel()
	last, got := toEnd(pb.NewOperationServiceClient(n.Connect()).WatchOperation(ctx, &pb.WatchOperationRequest{Name: name}))
	if got.Code == codes.OK {
		got.Outcome = last.GetOutcome()
	}
	if got != want {
		s.t.Errorf("%q on %s ended with %+v (%s), want %+v", name, n.Name, got, last.GetError(), want)
	} else if last.GetOutcome() != want.Outcome {
		s.t.Errorf("%q: the last message has the outcome %q, want %q", name, last.GetOutcome(), want.Outcome)
	}
}

func (s site) wantRollout(generation int64, want result) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), 20*time.Minute)
	defer cancel()
	req := &pb.WatchRolloutRequest{Name: "pools/shop/rollout", Generation: generation}
	if want.Code == codes.OK {
		want = result{}
	}
	if _, got := toEnd(pb.NewRolloutServiceClient(s.Leader().Connect()).WatchRollout(ctx, req)); got != want {
		s.t.Errorf("WatchRollout of generation %d ended with %+v, want %+v", generation, got, want)
	}
}

// sendDeploy deploys through the API, and returns the name of the operation.
func (s site) sendDeploy(version string, skipsGuard bool) string {
	s.t.Helper()
	stream, err := pb.NewClusterServiceClient(s.Leader().Connect()).Apply(s.Context())
	s.check(err)
	pool := &pb.Pool{Name: "pools/shop", Template: &pb.Template{Container: &pb.Container{Image: "shop:" + version}}}
	s.check(stream.Send(&pb.ApplyRequest{Deploy: true, SkipGuard: skipsGuard, Object: &pb.ApplyRequest_Pool{Pool: pool}}))
	s.check(stream.CloseSend())
	res, err := stream.Recv()
	s.check(err)
	return res.GetOperation()
}

func (s site) sendScale(size int32, requestID string) string {
	s.t.Helper()
	req := &pb.ScalePoolRequest{Name: "pools/shop", Target: &pb.ScalePoolRequest_Desired{Desired: size}, RequestId: requestID}
	res, err := pb.NewPoolServiceClient(s.Leader().Connect()).ScalePool(s.Context(), req)
	s.check(err)
	return res.GetOperation()
}

func TestEveryWaitForReleaseHasOneResultThatStays(t *testing.T) {
	for name, test := range map[string]struct {
		pools        string
		web, worker  dosim.Behaviour
		before       string
		skipsGuard   bool
		isRepeatable bool
		want         result
	}{
		"good":              {pools: shop("min: 1") + jobs("min: 1"), isRepeatable: true, want: complete},
		"crashing worker":   {pools: shop("min: 1") + jobs("min: 1"), worker: crashes, want: rolledBack},
		"late worker crash": {pools: shop("min: 1") + jobs("min: 1, rollout: {max_surge: 0, max_unavailable: 1}"), worker: crashes, want: rolledBack},
		"crash":             {pools: shop("min: 1"), web: crashes, isRepeatable: true, want: failed},
		"failing requests":  {pools: shop("min: 1"), web: failsAll, want: rolledBack},
		"failed migration":  {pools: shop("min: 1"), web: failsMigration, isRepeatable: true, want: migrationFailed},
		"unverified":        {pools: shop("min: 1"), skipsGuard: true, isRepeatable: true, want: result{Outcome: "unverified"}},
		"untried":           {pools: shop("desired: 1"), before: "scale shop=0", isRepeatable: true, want: result{Outcome: "untried"}},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, test.pools, func(s site) {
				s.script("shop", "v2", test.web)
				s.script("jobs", "v2", test.worker)
				if test.before != "" {
					s.expect(0, test.before)
				}
				operation := s.sendDeploy("v2", test.skipsGuard)
				s.wantRollout(2, test.want)
				s.wantResult("operations/pools.shop.rollout.2", test.want)
				if test.isRepeatable {
					s.wantResult(s.sendDeploy("v2", false), test.want)
				}

				s.sendDeploy("v3", false)
				time.Sleep(5 * time.Second)
				s.wantResult(operation, test.want)
				s.wantResult("operations/pools.shop.rollout.2", test.want)
				s.wantRollout(2, test.want)
			})
		})
	}
}

//test:tier core
func TestUnfinishedReleases(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		first := s.sendDeploy("v2", false)
		second := s.sendDeploy("v3", false)
		s.wantResult(first, superseded)
		s.wantResult("operations/pools.shop.rollout.2", superseded)

		paused := result{codes.FailedPrecondition, api.ReasonOperationStopped, "paused"}
		s.expect(0, "rollout pause shop")
		s.wantRollout(3, complete)
		s.expect(0, "rollout resume shop")
		s.wantResult(second, paused)

		unknown := result{Code: codes.NotFound, Reason: api.ReasonGenerationNotFound}
		s.wantResult("operations/pools.shop.rollout.99", unknown)
		s.wantRollout(99, unknown)

		s.expect(0, "apply -f "+s.file("pools:\n"+shop("min: 1, rollout: {start: manual}")))
		s.wantResult(s.sendDeploy("v4", false), result{Outcome: "deferred"})
		s.expect(0, "rollout status shop --generation 3 --follow", "generation 3 has ended")
	})
}

func TestHourlyLimitIsTemporary(t *testing.T) {
	run(t, shop("min: 1, rollout: {healthy_deadline: 2m}"), func(s site) {
		s.expect(0, "apply -f "+s.file("limits: {creates_hourly: 1}"))
		s.wantResult(s.sendDeploy("v2", false), result{codes.DeadlineExceeded, api.ReasonOperationStalled, "temporary-limit"})
	})
}

func TestRequestIDNamesItsChange(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		first := s.sendScale(2, "s1")
		s.wantResult("operations/requests.s1", complete)
		s.wantList("serving", s.serving(), "v1", "v1")
		if got := s.sendScale(2, "s1"); got != first {
			s.t.Errorf("the retry names %q, want %q", got, first)
		}

		s.sendScale(3, "s2")
		s.sendScale(1, "s3")
		s.wantResult("operations/requests.s2", superseded)
		s.wantResult("operations/requests.s1", complete)

		s.expect(0, "deploy shop shop:v2")
		s.expect(0, "rollback shop --no-wait --request-id u1")
		s.wantResult("operations/requests.u1", complete)
		s.wantList("serving after the rollback", s.serving(), "v1")
	})
}

func TestUnwatchedResultOutlivesLeaderAndLaterChanges(t *testing.T) {
	runWith(t, agenttest.Options{}, shop("min: 1"), func(s site) {
		operation := s.sendScale(2, "")
		leader := s.Leader()
		leader.Crash()
		time.Sleep(2 * time.Minute)
		s.wantList("operations without a result", slices.Collect(s.State().Operations.Keys()))
		leader.Start()
		s.expect(0, "scale shop=1")

		time.Sleep(59 * time.Minute)
		for _, n := range s.Nodes {
			s.wantResultOn(n, operation, complete)
		}
		time.Sleep(10 * time.Minute)
		s.wantResult(operation, result{Code: codes.NotFound, Reason: api.ReasonRequestNotFound})
	})
}

// wantAgreement runs a command, and checks its exit code and the operation of its call.
func (s site) wantAgreement(exit int, command string, want result) {
	s.t.Helper()
	id := make(chan string, 1)
	go func() {
		defer close(id)
		for range 5000 {
			if pending := slices.Collect(s.LastState().Operations.Keys()); len(pending) > 0 {
				id <- pending[0]
				return
			}
			time.Sleep(time.Millisecond)
		}
	}()
	s.expect(exit, command)
	s.wantResult("operations/changes."+<-id, want)
	time.Sleep(time.Second) // until the test's own mirror has seen the end
}

func TestOtherCommandsAgreeWithTheirOperations(t *testing.T) {
	o := agenttest.Options{Nodes: 2, ReservedIP: true, Supervisor: "systemd", StoreLatency: 2 * time.Millisecond}
	runWith(t, o, withJobAndSplit, func(s site) {
		time.Sleep(time.Second)
		s.wantAgreement(0, "droplet create --pool shop", complete)
		s.wantAgreement(0, "droplet delete shop-1", complete)
		importing := func(id int) string { return "droplet import --pool web " + s.file(fmt.Sprintln(id)) }
		s.wantAgreement(3, importing(99), result{codes.NotFound, api.ReasonDropletNotFound, "failed"})
		s.wantAgreement(2, importing(s.CreateServer("other").ID), result{codes.InvalidArgument, api.ReasonInvalid, "failed"})
		s.wantAgreement(0, importing(s.CreateServer("old").ID)+" --yes", complete)
		s.wantAgreement(0, "secret rotate-key --yes", complete)

		s.wantAgreement(0, "job run shop report", complete)
		s.script("shop", "v1", dosim.Behaviour{Container: dosim.ContainerBehaviour{JobExitCode: 2}})
		s.wantAgreement(1, "job run shop report", result{codes.Unknown, api.ReasonOperationFailed, "failed"})

		s.wantAgreement(0, "traffic shop green=10 --force", complete)
		s.script("green", "v1", dosim.Behaviour{ErrorRate: 0.3})
		shop, green := s.StartClients("shop"), s.StartClients("green")
		s.wantAgreement(1, "traffic shop green=100", result{codes.Unknown, api.ReasonOperationFailed, "rolled-back"})
		shop.Stop()
		green.Stop()

		s.wantAgreement(0, fmt.Sprint("failover ", s.State().Settings.Ingress.ReservedIPs[0]), complete)
		s.wantAgreement(0, "node restart lb-2 --yes", complete)
		s.wantAgreement(0, "node drain "+s.Holder().Name, complete)
	})
}

func TestRepeatedRequestIDResumesWaitingInTheCLI(t *testing.T) {
	run(t, shop("desired: 1"), func(s site) {
		s.expect(0, "droplet protect shop-0")
		s.expect(4, "scale shop=0 --request-id s1")
		s.expect(0, "droplet unprotect shop-0")
		s.expect(0, "scale shop=0 --request-id s1")
		s.wantResult("operations/requests.s1", failed)
	})
}

func TestStepIsJudgedAgainByThePresentState(t *testing.T) {
	runWith(t, agenttest.Options{Nodes: 1}, shop("desired: 1"), func(s site) {
		s.expect(0, "droplet protect shop-0")
		operation := s.sendScale(0, "")
		s.wantResult(operation+".1", failed)
		s.wantResult(operation+".1.again", failed)

		s.expect(0, "droplet unprotect shop-0")
		s.wantResult(operation+".1.again", complete)
		s.wantResult(operation+".1", failed)

		s.expect(0, "scale shop=1")
		s.wantResult(operation+".1.again", superseded)
		for _, suffix := range []string{".again", ".0.again", ".2.again", "x.1.again"} {
			s.wantResult(operation+suffix, result{Code: codes.NotFound, Reason: api.ReasonRequestNotFound})
		}
	})
}

func TestRepeatedRequestIDWaitsUntilTheCauseIsFixed(t *testing.T) {
	runWith(t, agenttest.Options{Nodes: 1}, shop("desired: 1"), func(s site) {
		const restart = "rollout restart shop --request-id r1"
		s.expect(0, restart+" --no-wait")
		s.expect(0, "rollout pause shop")
		s.expect(4, restart, "it was paused manually")
		s.expect(4, restart, "it was paused manually")

		s.expect(0, "rollout resume shop --no-wait")
		s.expect(0, restart, "Success: shop is rolled out")

		s.expect(0, "rollout status shop", "generation 2 is rolled out")
		s.wantResult("operations/requests.r1", result{codes.FailedPrecondition, api.ReasonOperationStopped, "paused"})
	})
}
