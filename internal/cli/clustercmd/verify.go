package clustercmd

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// verifyTimeout exceeds the minute after which the server reports who did not respond.
const verifyTimeout = 75 * time.Second

func verifyCommand(c *session.CLI) *cobra.Command {
	req := &doproxyv1.VerifyRequest{}
	cmd := &cobra.Command{
		Use: "verify", GroupID: command.GroupCluster,
		Short: "Check for drift between the inventory, DigitalOcean and HAProxy",
		Long: `Compare the inventory with DigitalOcean and with each node's HAProxy now, and list the
differences. Also report reserved IPs without failover, hosts served with the self-signed
fallback certificate, and certificates that cannot be renewed.
The exit code is 9 if anything is found, or if a node did not respond.`,
		Example: "  doproxy verify\n  doproxy verify --repair\n  doproxy verify -o json | jq '.differences[].kind'",
	}
	cmd.Flags().BoolVar(&req.Repair, "repair", false, "repair differences now instead of at the next reconciliation")
	cmd.RunE = c.Run(func(s *session.Session, _ []string) error { return verify(s, req) })
	return cmd
}

func verify(s *session.Session, req *doproxyv1.VerifyRequest) error {
	e := client.Retry{Repeat: true, Persist: true, Attempt: verifyTimeout}
	res, err := s.Verify(s.Ctx, req, e)
	if err != nil {
		return err
	}
	text := render.VerifyPlain(res)
	if s.Format == "table" {
		text = render.VerifyTable(s.Style, res)
	}
	if err := s.Show(res, text); err != nil {
		return err
	}
	return verifyFailure(res, req.GetRepair())
}

// verifyFailure returns an error if there are differences or a node did not respond.
func verifyFailure(res *doproxyv1.VerifyResponse, repair bool) error {
	n, silent := len(res.GetDifferences()), res.GetUnanswered()
	var why, fix []string
	if n > 0 {
		words := prose.CountAs(n, "difference", "differences")
		isRepairable := false
		for _, d := range output.Sanitized(res).GetDifferences() {
			isRepairable = isRepairable || d.GetFix() == ""
			if d.GetFix() != "" && !slices.Contains(fix, d.GetFix()) {
				fix = append(fix, d.GetFix())
			}
		}
		switch {
		case !isRepairable:
		case repair:
			words += ", being fixed"
			fix = append(fix, "run `doproxy verify` again shortly; `doproxy status` shows what blocks any remaining repairs")
		default:
			fix = append(fix, "repair them now with `doproxy verify --repair`")
		}
		why = append(why, words)
	}
	if len(silent) > 0 {
		names := make([]string, len(silent))
		for i, u := range silent {
			names[i] = render.UnansweredName(u)
			switch {
			case u.GetNode() == "":
				fix = append(fix, "the leader did not respond: check `doproxy status` for a leader and for DigitalOcean errors")
			default:
				fix = append(fix, fmt.Sprintf("%s did not respond: check its agent with `systemctl status doproxy`. If the node is "+
					"permanently lost, `doproxy status` says how to remove it", names[i]))
			}
		}
		why = append(why, view.List(names)+" did not respond")
	}
	if len(why) == 0 {
		return nil
	}
	return clierr.New(clierr.ExitDiffers, errors.New(strings.Join(why, "; ")), fix...)
}
