package applycmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/container/registry"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// applyRequests returns one request per object, settings first.
func applyRequests(doc *session.Document) []*doproxyv1.ApplyRequest {
	var reqs []*doproxyv1.ApplyRequest
	if doc.Settings != nil {
		reqs = append(reqs, &doproxyv1.ApplyRequest{Object: &doproxyv1.ApplyRequest_Settings{Settings: doc.Settings}})
	}
	for _, pool := range doc.Pools {
		reqs = append(reqs, &doproxyv1.ApplyRequest{
			Object: &doproxyv1.ApplyRequest_Pool{Pool: pool}, AllowEmpty: doc.Sources.AllowsEmpty(api.ID(pool.GetName())),
		})
	}
	for _, req := range reqs {
		req.TurnedOff = doc.TurnedOff[objectName(req)]
	}
	return reqs
}

// objectName returns the resource name of a request's object.
func objectName(req *doproxyv1.ApplyRequest) string {
	if pool := req.GetPool(); pool != nil {
		return pool.GetName()
	}
	return api.SettingsName
}

// applyAll applies or validates all requests in one call. With an error, it returns the results received before it.
func applyAll(s *session.Session, reqs []*doproxyv1.ApplyRequest, validate bool) (applyResult, error) {
	for _, req := range reqs {
		req.ValidateOnly = validate
	}

	answers := map[string]*doproxyv1.ApplyResponse{}
	err := s.Try(s.Ctx, retryPolicy(reqs), func(ctx context.Context, _ func()) error { return exchange(ctx, s, reqs, answers) })
	if !validate && client.DoubtOf(err) != nil {
		err = s.FailUncertain("doproxy events", err)
	}
	return newApplyResult(reqs, answers, validate), err
}

// retryPolicy gives an attempt more time for each object, and for each image that the agent looks up.
func retryPolicy(reqs []*doproxyv1.ApplyRequest) client.Retry {
	policy := client.Changing // the client adds a request ID
	policy.Attempt += time.Duration(len(reqs)) * client.AnswerTime / 100
	for _, req := range reqs {
		if req.GetPool().GetTemplate().GetContainer() != nil {
			policy.Attempt += registry.Timeout
		}
	}
	return policy
}

// exchange sends the requests in one stream, and adds the responses that answers lacks, by objectName.
func exchange(ctx context.Context, s *session.Session, reqs []*doproxyv1.ApplyRequest, answers map[string]*doproxyv1.ApplyResponse) error {
	stream, err := s.Apply(ctx)
	if err != nil {
		return err
	}
	for _, req := range reqs {
		if err := stream.Send(req); errors.Is(err, io.EOF) {
			break // Recv returns the cause
		} else if err != nil {
			return err // CloseSend would apply a partial file
		}
	}
	_ = stream.CloseSend()

	for {
		answer, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		name := cmp.Or(answer.GetPool().GetPool().GetName(), api.SettingsName)
		if answers[name] == nil { // a retry would report no changes
			answers[name] = answer
		}
	}
}
