package clusterservice

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/oklog/ulid/v2"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/doproxy/doproxy/api"
	catalog "github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/secret"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/condition"
)

// TestWebhook implements pb.ClusterServiceServer.
func (s *Service) TestWebhook(ctx context.Context, req *pb.TestWebhookRequest) (*pb.TestWebhookResponse, error) {
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	var names []string
	for _, w := range st.Settings.Webhooks() {
		if w.Name != req.GetWebhook() {
			names = append(names, w.Name)
			continue
		}
		answer, err := s.Webhooks.Send(ctx, &w, inventory.Event{
			ID: ulid.Make().String(), Time: time.Now().UTC(), Type: catalog.WebhookTest, Node: s.Store.Node,
			Message: "this is a test of webhook " + w.Name,
		})
		m := &pb.TestWebhookResponse{
			Status: int32(answer.Status), Answer: secret.Hide(answer.Text), Duration: durationpb.New(answer.Took), Node: api.NodeName(s.Store.Node),
		}
		if err != nil {
			m.Error = secret.Hide(err.Error())
		} else if isFailing(st, w.Name) { // the leader then retries immediately
			s.Store.RecordEvent(ctx, inventory.Event{Type: catalog.WebhookTest, Node: s.Store.Node,
				Message: "webhook " + w.Name + " accepted a test", Parameters: map[string]string{catalog.ParameterWebhook: w.Name}})
		}
		return m, nil
	}
	fix := "is not a configured webhook: add it to notifications.webhooks with `doproxy apply`"
	if len(names) > 0 {
		fix = "is not a configured webhook: use one of " + strings.Join(names, ", ")
	}
	return nil, api.Invalid("webhook", req.GetWebhook(), fix)
}

func isFailing(st *inventory.State, name string) bool {
	return slices.ContainsFunc(condition.Reported(st), func(c inventory.Condition) bool {
		return c.Type == catalog.WebhookFailing && c.Parameters[catalog.ParameterWebhook] == name
	})
}
