package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// verifyTime is how long the leader and all nodes may take to compare.
const verifyTime = time.Minute

func (c *commands) verifyCommand() *cobra.Command {
	req := &doproxyv1.VerifyRequest{}
	cmd := &cobra.Command{
		Use: "verify", GroupID: GroupCluster,
		Short: "Check for drift between the inventory, DigitalOcean and HAProxy",
		Long: `Compare the inventory with DigitalOcean and with each node's HAProxy now, and list the
differences. Also report reserved IPs without failover, hosts served with the self-signed
fallback certificate, and certificates that cannot be renewed.
The exit code is 9 if anything is found, or if a node did not respond.`,
		Example: "  doproxy verify\n  doproxy verify --repair\n  doproxy verify -o json | jq '.differences[].kind'",
	}
	cmd.Flags().BoolVar(&req.Repair, "repair", false, "repair differences now instead of at the next reconciliation")
	cmd.RunE = c.run(func(s *session, _ []string) error { return s.verify(req) })
	return cmd
}

func (s *session) verify(req *doproxyv1.VerifyRequest) error {
	e := client.Retry{Repeat: true, Persist: true, Attempt: verifyTime}
	res, err := s.Verify(s.ctx, req, e)
	if err != nil {
		return err
	}
	text := verifyPlain(res)
	if s.format == "table" {
		text = verifyTable(s.style, res)
	}
	if err := s.show(res, text); err != nil {
		return err
	}
	return verifyFailure(res, req.GetRepair())
}

// verifyFailure is nil when all answered and nothing differs.
func verifyFailure(res *doproxyv1.VerifyResponse, repair bool) error {
	n, silent := len(res.GetDifferences()), res.GetUnanswered()
	var why, fix []string
	if n > 0 {
		words := countedAs(n, "difference", "differences")
		isRepairable := false
		for _, d := range cleaned(res).GetDifferences() {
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
			names[i] = whoOf(u)
			switch {
			case u.GetNode() == "":
				fix = append(fix, "the leader did not respond: check `doproxy status` for a leader and for DigitalOcean errors")
			default:
				fix = append(fix, fmt.Sprintf("%s did not respond: check its agent with `systemctl status doproxy`. If the node is "+
					"permanently lost: `doproxy node forget %s`", names[i], names[i]))
			}
		}
		why = append(why, listed(names)+" did not respond")
	}
	if len(why) == 0 {
		return nil
	}
	return exitWith(ExitDiffers, errors.New(strings.Join(why, "; ")), fix...)
}

// whoOf names whose comparison is missing.
func whoOf(u *doproxyv1.Unanswered) string {
	if u.GetNode() == "" {
		return "leader"
	}
	return nodeID(u.GetNode())
}

// compared is what a verify without differences says.
func compared(res *doproxyv1.VerifyResponse) string {
	return fmt.Sprintf("no differences: %s, %s\n", counted(res.GetDroplets(), "droplet"), counted(res.GetNodes(), "node"))
}

func verifyPlain(res *doproxyv1.VerifyResponse) string {
	res = cleaned(res)
	return cmp.Or(view.Each(res.GetDifferences(), view.DifferenceLine)+view.Each(res.GetUnanswered(), func(u *doproxyv1.Unanswered) string {
		return "unanswered " + whoOf(u) + ": " + u.GetReason() + "\n"
	}), compared(res))
}

func verifyTable(st style, res *doproxyv1.VerifyResponse) string {
	res = cleaned(res)
	if len(res.GetDifferences())+len(res.GetUnanswered()) == 0 {
		return st.green(st.fold("✓")) + " " + compared(res)
	}
	text := ""
	if len(res.GetDifferences()) > 0 {
		text = st.table(time.Time{}, tableOf(res.GetDifferences(), view.DifferenceColumns), true)
	}
	return text + view.Each(res.GetUnanswered(), func(u *doproxyv1.Unanswered) string {
		return st.note(view.Bad, whoOf(u)+" did not respond: "+u.GetReason())
	})
}
