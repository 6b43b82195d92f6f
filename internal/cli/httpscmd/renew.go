package httpscmd

import (
	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func httpsRenewCommand(c *session.CLI) *cobra.Command {
	return renewalCommand(c, false, &cobra.Command{
		Use: "renew HOST", Short: "Renew a TLS certificate now, with a new key",
		Long: `Order a new certificate with a new private key, and wait until all nodes serve it.
Let's Encrypt issues at most five certificates a week for the same name.`,
		Example: "  doproxy https renew www.example.com\n  doproxy https renew '*.example.com' --no-wait",
	})
}

func httpsRevokeCommand(c *session.CLI) *cobra.Command {
	return renewalCommand(c, true, &cobra.Command{
		Use: "revoke HOST", Short: "Replace and revoke a TLS certificate whose key has leaked",
		Long: `Order a new certificate with a new private key, and revoke the current one when all nodes
serve the new one. If that takes more than five minutes, it is revoked anyway.`,
		Example: "  doproxy https revoke www.example.com\n  doproxy https revoke www.example.com --yes",
	})
}

// renewalCommand adds the flags and the action that renew and revoke share.
func renewalCommand(c *session.CLI, revoke bool, cmd *cobra.Command) *cobra.Command {
	var yes, dryRun bool
	what := "renewal"
	if revoke {
		what = "revocation"
		command.YesFlag(cmd, &yes)
	}
	command.DryRunFlag(cmd, &dryRun, "check the request")
	shouldWait := command.WaitFlags(cmd)
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		if revoke && !yes && !dryRun {
			if err := s.Confirm("Revoke the certificate of "+output.Sanitize(args[0])+"?",
				"a revocation cannot be undone: confirm it with --yes"); err != nil {
				return err
			}
		}
		res, err := s.RenewSiteCertificate(s.Ctx, &doproxyv1.RenewSiteCertificateRequest{Host: args[0], Revoke: revoke, ValidateOnly: dryRun})
		if err != nil {
			return err
		}
		host := output.Sanitize(res.GetCertificate().GetHost())
		subject := "the " + what + " of the certificate of " + host
		value := map[string]any{"host": host, "revoke": revoke, "dry_run": dryRun, "done": false}
		switch {
		case dryRun:
			return s.Show(value, "Would request "+subject+".\n")
		case !shouldWait():
			return s.Show(value, "Requested "+subject+". Check it with `doproxy https`.\n")
		}
		if _, err := progress.Follow(s, "siteCertificates."+host, "check it with `doproxy https`"); err != nil {
			return err
		}
		value["done"] = true
		return s.Show(value, "Success: "+subject+" is complete.\n")
	})
	return cmd
}
