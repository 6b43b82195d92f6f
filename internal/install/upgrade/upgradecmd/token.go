package upgradecmd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/secret"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// switchTimeout is how long a running node may take to report the new token.
const switchTimeout = 30 * time.Second

// rotation is the result of `cluster rotate-token`.
type rotation struct {
	Fingerprint string   `json:"fingerprint"`
	Changed     bool     `json:"changed"`
	Switched    []string `json:"switched"`
	Down        []string `json:"down"`
}

// rotateTokenCommand returns `cluster rotate-token`.
func rotateTokenCommand(c *session.CLI) *cobra.Command {
	req := &pb.RotateCloudTokenRequest{}
	cmd := &cobra.Command{
		Use:   "rotate-token",
		Short: "Replace the DigitalOcean token on all nodes",
		Long: `Replace the DigitalOcean token on all nodes, without a restart. The new token is read from
a prompt or standard input. No node uses it unless it is valid, belongs to the cluster's
account, and has the scopes that the cluster uses. The old token may already be expired.

Nodes that are down switch when they return.`,
		Example: "  doproxy cluster rotate-token\n  doproxy cluster rotate-token --dry-run < new-token",
	}
	cmd.Flags().BoolVar(&req.ValidateOnly, "dry-run", false, "check the token without using it")
	cmd.Flags().BoolVar(&req.AllowOauthToken, secret.AllowOAuthFlag, false, secret.AllowOAuthUsage)
	cmd.RunE = c.Run(func(s *session.Session, _ []string) error {
		line, err := s.ReadSecret("New DigitalOcean token: ")
		if err != nil {
			return err
		}
		if req.Token = secret.TokenIn([]byte(line)); req.GetToken() == "" {
			return clierr.Usagef("no token was given: enter it at the prompt, or pass it on standard input")
		}
		res, err := s.RotateCloudToken(s.Ctx, req)
		if err != nil {
			return err
		}
		r := &rotation{Fingerprint: res.GetFingerprint(), Changed: res.GetChanged(), Switched: []string{}, Down: []string{}}
		if req.GetValidateOnly() {
			return s.Show(r, "The token passed all checks. Nothing was changed.\n")
		}
		if err := r.await(s); err != nil {
			return err
		}
		lines := []string{"The token is in use on " + strings.Join(r.Switched, ", ") + ". You can revoke the old one.\n"}
		for _, name := range r.Down {
			lines = append(lines, name+" is down, and switches when it returns.\n")
		}
		return s.Show(r, strings.Join(lines, ""))
	})
	return cmd
}

// await returns once every running node that has a token reports the new one.
func (r *rotation) await(s *session.Session) error {
	steps := progress.NewSteps(s, "Rotating the DigitalOcean token")
	defer steps.Close()
	for deadline := time.After(switchTimeout); ; {
		nodes, err := s.Nodes()
		if err != nil {
			return err
		}
		var pending []string
		r.Switched, r.Down = r.Switched[:0], r.Down[:0]
		for _, n := range nodes {
			switch name := output.Sanitize(strings.TrimPrefix(n.GetName(), "nodes/")); {
			case n.GetSilentTime() != nil:
				r.Down = append(r.Down, name)
			case n.GetCloudFingerprint() == r.Fingerprint:
				r.Switched = append(r.Switched, name)
				steps.Done(name, "switched")
			case n.GetCloudFingerprint() != inventory.NoCloudToken:
				pending = append(pending, name)
				steps.Set(name, "waiting for it to switch")
			}
		}
		if len(pending) == 0 && len(r.Switched) > 0 {
			return nil
		}
		select {
		case <-s.Ctx.Done():
			return context.Cause(s.Ctx)
		case <-deadline:
			return clierr.New(clierr.ExitFailed, fmt.Errorf("%s did not switch: do not revoke the old token yet", strings.Join(pending, ", ")),
				"if a node has a token of its own, repeat this command there, or with --server; otherwise read `journalctl -u doproxy` there")
		case <-time.After(200 * time.Millisecond):
		}
	}
}
