package cli

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/client"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func (c *commands) webhookCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "webhook", GroupID: GroupCluster,
		Short: "Test webhook notifications",
		Long:  "Test the webhooks in notifications.webhooks, which receive events from the leader.",
	}
	cmd.AddCommand(&cobra.Command{
		Use:   "test NAME",
		Short: "Send a test event and show the response",
		Long: `Send a webhook.test event to a webhook, regardless of its event filter, and show the
receiver's response. The connected node sends the event once, without retries.`,
		Example:           "  doproxy webhook test ops",
		ValidArgsFunction: c.completeWebhook(),
		RunE:              c.run(func(s *session, args []string) error { return s.testWebhook(args[0]) }),
	})
	return cmd
}

func (s *session) testWebhook(name string) error {
	// Receivers may take longer than the cluster.
	res, err := s.TestWebhook(s.ctx, &doproxyv1.TestWebhookRequest{Webhook: name}, client.Retry{Attempt: 3 * client.AnswerTime})
	if err != nil {
		return err
	}
	text := ""
	if res.GetError() == "" {
		text = fmt.Sprintf("Success: the receiver accepted a test event for %s: status %d after %s: %s", nodeID(res.GetNode()), res.GetStatus(),
			res.GetDuration().AsDuration().Round(time.Millisecond), res.GetAnswer())
		text = strings.TrimSuffix(clean(text), ": ") + "\n"
	}
	if err := s.show(res, text); err != nil {
		return err
	}
	if res = cleaned(res); res.GetError() != "" {
		return exitWith(ExitFailed, errors.New("cannot deliver events to webhook "+nodeID(res.GetNode())+": "+res.GetError()),
			"fix the receiver, or change notifications.webhooks with `doproxy apply`")
	}
	return nil
}

func (c *commands) completeWebhook() completer {
	return c.offer(1, func(s *session, _ []string) []string {
		st, _ := s.getStatus(1)
		return wordsOf(st.GetSettings().GetNotifications().GetWebhooks(), (*doproxyv1.Webhook).GetName)
	})
}
