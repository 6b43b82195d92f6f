package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
)

func (c *commands) confirmCommand() *cobra.Command {
	var yes, dryRun bool
	cmd := &cobra.Command{
		Use: "confirm [POOL]", GroupID: GroupCluster,
		Short: "Approve droplet removals blocked by the scale-in guard",
		Long: `The scale-in guard blocks the removal of droplets when no request asked for it. List these
droplets, ask for confirmation, and approve the removal of exactly those listed. An
approval is valid for one hour.`,
		Example: "  doproxy confirm --dry-run\n  doproxy confirm web\n  doproxy confirm web --yes",
	}
	yesFlag(cmd, &yes)
	dryRunFlag(cmd, &dryRun, "list the blocked removals")
	cmd.RunE = c.run(func(s *session, args []string) error {
		return s.confirm(poolName(strings.Join(args, "")), yes, dryRun)
	})
	return cmd
}

func (s *session) confirm(pool string, yes, dryRun bool) error {
	held, err := s.askConfirm(&doproxyv1.ConfirmScaleInRequest{Pool: pool, ValidateOnly: true})
	if err != nil {
		return err
	}
	names := heldDroplets(held.GetConditions())
	value := map[string]any{"dry_run": dryRun, "confirmed": false, "conditions": protoList(held.GetConditions())}
	if len(names) == 0 {
		return s.show(value, "No removals are blocked.\n")
	}
	text := heldText(s.style, s.opts.Now(), held.GetConditions())
	if dryRun {
		return s.show(value, text+"Would remove "+theseDroplets(len(names))+".\n")
	}
	s.tell(text)
	if !yes {
		fix := "preview with `doproxy " + s.op + " --dry-run`, then `doproxy " + s.op + " --yes`"
		if err := s.agree("Remove "+theseDroplets(len(names))+"?", fix); err != nil {
			return err
		}
	}
	held, err = s.askConfirm(&doproxyv1.ConfirmScaleInRequest{Pool: pool, Droplets: names})
	if status.Code(err) == codes.FailedPrecondition {
		f := s.fail(err, "the list of blocked removals has changed: run `doproxy "+s.op+"` again and review it")
		f.Exit = ExitStale
		return f
	}
	if err != nil {
		return err
	}
	value["confirmed"], value["conditions"] = true, protoList(held.GetConditions())
	return s.show(value, "Confirmed: "+fewNames(hostnames(names))+" will be removed. Follow progress with `doproxy watch`.\n")
}

// askConfirm gives an empty answer where the server refuses because nothing is
// held.
func (s *session) askConfirm(req *doproxyv1.ConfirmScaleInRequest) (*doproxyv1.ConfirmScaleInResponse, error) {
	res, err := s.ConfirmScaleIn(s.ctx, req)
	if client.ReasonOf(err) == api.ReasonNothingHeld && len(req.GetDroplets()) == 0 {
		return &doproxyv1.ConfirmScaleInResponse{}, nil
	}
	if err == nil && res == nil {
		err = errors.New("the node sent no response")
	}
	return res, err
}

func theseDroplets(n int) string {
	if n == 1 {
		return "this droplet"
	}
	return fmt.Sprintf("these %d droplets", n)
}

// heldDroplets are the names of the droplets of conditions, each once: several nodes may hold
// the same.
func heldDroplets(conditions []*doproxyv1.Condition) []string {
	var names []string
	for _, c := range conditions {
		names = append(names, c.GetHeldDroplets()...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// heldText is what is held, why and since when, with every name.
func heldText(st style, now time.Time, conditions []*doproxyv1.Condition) string {
	var b strings.Builder
	for _, c := range conditions {
		c = cleaned(c)
		if len(c.GetHeldDroplets()) == 0 {
			continue
		}
		where := ""
		if c.GetNode() != "" {
			where = nodeID(c.GetNode()) + ": "
		}
		since := ""
		if c.GetStartTime() != nil {
			since = " (for " + ago(now, c.GetStartTime()) + ")"
		}
		b.WriteString(st.yellow(wrap(fmt.Sprintf("%s %s%s%s", st.sign("▲", "!"), where, c.GetMessage(), since), st.width, "  ")) + "\n")
		b.WriteString("  " + wrap(strings.Join(hostnames(c.GetHeldDroplets()), " "), st.width, "  ") + "\n")
	}
	return b.String()
}
