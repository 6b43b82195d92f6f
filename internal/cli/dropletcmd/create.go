package dropletcmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func createCommand(c *session.CLI) *cobra.Command {
	var req struct {
		count          int32
		pool, id       string
		noWait, dryRun bool
	}
	cmd := &cobra.Command{
		Use:   "create [POOL]",
		Short: "Create droplets and add them to the load balancers",
		Long: `Increase a pool's desired size by COUNT and wait until the new droplets serve on all
nodes. Ctrl-C stops waiting but does not cancel the request. POOL is optional if there is
only one.`,
		Example: "  doproxy droplet create\n  doproxy droplet create web -n 2",
	}
	cmd.Flags().Int32VarP(&req.count, "count", "n", 1, "number of droplets to create")
	cmd.Flags().StringVar(&req.pool, "pool", "", "")
	cmd.Flags().BoolVar(&req.noWait, "no-wait", false, "return as soon as the request is stored")
	command.DryRunFlag(cmd, &req.dryRun, "show the effect and its cost")
	command.RequestIDFlag(cmd, &req.id)
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		if len(args) > 0 && strings.Trim(args[0], "0123456789") == "" {
			return clierr.Usagef("the argument is a pool: for a count, use -n %s", args[0])
		}
		if req.count < 1 {
			return clierr.Usagef("-n %d: must be at least 1", req.count)
		}
		if req.id == "" {
			req.id = session.NewRequestID()
		}
		return createDroplets(s, &doproxyv1.CreateDropletsRequest{
			Parent: output.PoolName(req.pool), Count: req.count, RequestId: req.id, ValidateOnly: req.dryRun, NoWait: req.noWait,
		})
	})
	return cmd
}

func createDroplets(s *session.Session, req *doproxyv1.CreateDropletsRequest) error {
	if req.GetParent() != "" {
		s.Op = "create in " + output.PoolID(req.GetParent())
	}
	isBrief := req.GetNoWait() || req.GetValidateOnly()
	res, err := progress.FirstResponse(s, progress.Idempotent, s.CreateDroplets, req)
	p, err := followRequest(s, req.GetRequestId(), isBrief, res.GetProgress(), err)
	made := servingDroplets(p)
	if err != nil {
		if status.Code(err) == codes.Aborted { // the desired size changed, but some may be serving
			s.Print(successLines(made, createdVerb))
		}
		return err
	}
	text := successLines(made, createdVerb)
	if isBrief {
		text = fmt.Sprintf("%s %s in %s, desired %d.\n", output.If(req.GetValidateOnly(), "Would request", "Requested"),
			view.Counted(p.GetTotal(), "droplet"), output.PoolID(p.GetPool().GetName()), p.GetPool().GetDesired()) +
			render.ForecastText(s.Style, res.GetForecast())
	}
	if err := showProgress(s, req.GetRequestId(), req.GetValidateOnly(), p, res.GetForecast(), text); err != nil {
		return err
	}
	if short := p.GetTotal() - int32(len(made)); short > 0 && !isBrief {
		why := cmp.Or(view.FirstCondition(p.GetConditions()), "the desired size has changed, or the droplets were lost")
		return s.Fail(fmt.Errorf("%d of %s did not start serving: %s", short, view.Counted(p.GetTotal(), "droplet"), why), "see `doproxy status`")
	}
	return nil
}

// followRequest waits for a create or delete request unless isBrief is set. p and err are its first response.
func followRequest(s *session.Session, id string, isBrief bool, p *doproxyv1.Progress, err error) (*doproxyv1.Progress, error) {
	if err != nil {
		return nil, s.FailRequest(id, err)
	}
	if isBrief {
		return p, nil
	}
	last, err := progress.Follow(s, "requests."+id, progress.StatusHint, "or repeat the command with --request-id "+id)
	return last.GetProgress(), err
}

// servingDroplets returns the request's droplets that are serving.
func servingDroplets(p *doproxyv1.Progress) (made []*doproxyv1.Droplet) {
	for _, d := range p.GetDroplets() {
		if d.GetPhase() == doproxyv1.Phase_PHASE_SERVING {
			made = append(made, d)
		}
	}
	return made
}

// showProgress prints the result of create or delete.
func showProgress(
	s *session.Session, requestID string, dryRun bool, p *doproxyv1.Progress, forecast *doproxyv1.Forecast, text string,
) error {
	return s.Show(struct {
		RequestID string          `json:"request_id"`
		DryRun    bool            `json:"dry_run"`
		Progress  json.RawMessage `json:"progress"`
		Forecast  any             `json:"forecast"`
	}{requestID, dryRun, output.ProtoJSON(p), output.OrNull(forecast)}, text)
}

// successLines returns one line per droplet, in DOProxy's format.
func successLines(droplets []*doproxyv1.Droplet, verb string) string {
	var b strings.Builder
	for _, d := range droplets {
		who := output.Sanitize(d.GetHostname())
		if d.GetId() != 0 {
			who = output.DropletID(d.GetId())
		}
		fmt.Fprintf(&b, "Success: %s %s backend.\n", who, verb)
	}
	return b.String()
}

const (
	createdVerb = "created and added to"
	deletedVerb = "deleted and removed from"
)
