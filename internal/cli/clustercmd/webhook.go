package clustercmd

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func webhookCommand(c *session.CLI) *cobra.Command {
	cmd := &cobra.Command{
		Use: "webhook", Aliases: []string{"webhooks"}, GroupID: command.GroupCluster,
		Short: "List and test webhook notifications",
		Long:  "List and test the webhooks in notifications.webhooks, which receive events from the leader.",
	}
	command.Add(c, cmd, []command.Spec{{
		Use: "list", Short: "List webhooks, and whether delivery is failing", Example: "  doproxy webhook list", Run: listWebhooks,
	}, {
		Use:   "test NAME",
		Short: "Send a test event and show the response",
		Long: `Send a webhook.test event to a webhook, regardless of its event filter, and show the
receiver's response. The connected node sends the event once, without retries.`,
		Example:  "  doproxy webhook test ops",
		Complete: completeWebhook(c),
		Run:      testWebhook,
	}})
	return cmd
}

func listWebhooks(s *session.Session, _ []string) error {
	st, err := s.Status(1)
	if err != nil {
		return err
	}
	if why := st.GetStoreError(); why != "" {
		return errors.New("cannot list webhooks, because the store is unreachable: " + why)
	}
	failures := map[string]string{}
	for _, c := range output.Sanitized(st).GetConditions() {
		failures[c.GetParameters()["webhook"]] = c.GetMessage()
	}
	return session.ShowList(s, "webhooks", st.GetSettings().GetNotifications().GetWebhooks(), []view.Column[*doproxyv1.Webhook]{
		{Head: "Name", Cell: func(w *doproxyv1.Webhook) view.Cell { return view.Cell{Text: w.GetName()} }},
		{Head: "Format", Cell: func(w *doproxyv1.Webhook) view.Cell {
			return view.Cell{Text: view.Word(cmp.Or(w.GetFormat(), doproxyv1.WebhookFormat_WEBHOOK_FORMAT_STANDARD))}
		}},
		{Head: "Sends", Cell: func(w *doproxyv1.Webhook) view.Cell {
			return view.Cell{Text: output.If(w.GetIncidents() == 0, "events", "incidents: "+view.Word(w.GetIncidents()))}
		}},
		{Head: "Problem", Cell: func(w *doproxyv1.Webhook) view.Cell { return view.Cell{Text: failures[w.GetName()]} }},
	}, nil, "No webhooks. Add one to notifications.webhooks with `doproxy apply`.")
}

func testWebhook(s *session.Session, args []string) error {
	// Receivers may take longer than the cluster.
	res, err := s.TestWebhook(s.Ctx, &doproxyv1.TestWebhookRequest{Webhook: args[0]}, client.Retry{Attempt: 3 * client.AnswerTime})
	if err != nil {
		return err
	}
	text := ""
	if res.GetError() == "" {
		text = fmt.Sprintf("Success: the receiver accepted a test event for %s: status %d after %s: %s", output.NodeID(res.GetNode()),
			res.GetStatus(),
			res.GetDuration().AsDuration().Round(time.Millisecond), res.GetAnswer())
		text = strings.TrimSuffix(output.Sanitize(text), ": ") + "\n"
	}
	if err := s.Show(res, text); err != nil {
		return err
	}
	if res = output.Sanitized(res); res.GetError() != "" {
		return clierr.New(clierr.ExitFailed,
			fmt.Errorf("%s cannot deliver events to webhook %s: %s", output.NodeID(res.GetNode()), args[0], res.GetError()),
			"fix the receiver, or change notifications.webhooks with `doproxy apply`")
	}
	return nil
}

func completeWebhook(c *session.CLI) command.Completer {
	return command.Complete(c, 1, func(s *session.Session, _ []string) []string {
		st, _ := s.Status(1)
		return output.Names(st.GetSettings().GetNotifications().GetWebhooks(), (*doproxyv1.Webhook).GetName)
	})
}
