package incident

import (
	"context"
	"slices"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/webhook"
)

const (
	heartbeatInterval = time.Minute
	heartbeatRetry    = 15 * time.Second
	// heartbeatFailures is how many consecutive failures raise a condition.
	heartbeatFailures = 3
)

// NewHeartbeat returns the controller that pings notifications.heartbeat_url for as long as the cluster could page.
func NewHeartbeat(sources Sources, ping func(ctx context.Context, url string) error) control.Controller {
	h := &heartbeat{sources: sources, ping: ping}
	return control.Controller{
		Name: "heartbeat", Plan: h.plan, IsUnused: func(st *inventory.State) bool { return st.Settings.HeartbeatURL() == "" },
		CallTimeout: heartbeatRetry, MinInterval: time.Second, RetryMin: time.Second, RetryMax: time.Second,
	}
}

type heartbeat struct {
	sources  Sources
	ping     func(ctx context.Context, url string) error
	url      string
	due      time.Time
	failures int
	err      error
}

func (h *heartbeat) plan(v control.View) control.Plan {
	plan, url := control.Plan{Report: &control.Report{}}, v.State.Settings.HeartbeatURL()
	if url != h.url {
		h.url, h.due, h.failures = url, v.Now, 0
	}
	if url == "" {
		return plan
	}
	if !v.Now.Before(h.due) {
		h.due = v.Now.Add(heartbeatRetry)
		if h.canPage(v.State) {
			plan.Calls = []control.Call{h.send(url)}
		}
	}
	if h.failures >= heartbeatFailures {
		plan.Report.Conditions = []inventory.Condition{{Key: string(condition.HeartbeatFailing), Type: condition.HeartbeatFailing,
			Message: "the heartbeat is failing: " + h.err.Error(), Fix: "check notifications.heartbeat_url"}}
	}
	plan.Next = h.due
	return plan
}

// canPage reports whether the store works, and no webhook for critical incidents is failing.
func (h *heartbeat) canPage(st *inventory.State) bool {
	return h.sources.StoreProblem() == nil && !slices.ContainsFunc(h.sources.Problems(), func(c inventory.Condition) bool {
		return c.Type == condition.WebhookFailing && slices.ContainsFunc(st.Settings.Webhooks(), func(w inventory.Webhook) bool {
			return w.Name == c.Parameters[condition.ParameterWebhook] && webhook.GetsCritical(&w)
		})
	})
}

func (h *heartbeat) send(url string) control.Call {
	return control.NewCall("ping", func(time.Time) {},
		func(ctx context.Context) (struct{}, error) { return struct{}{}, h.ping(ctx, url) },
		func(a control.Answer[struct{}]) {
			if h.err = a.Err; a.Err != nil {
				h.failures++
				return
			}
			h.failures, h.due = 0, a.Ended.Add(heartbeatInterval)
		})
}
