package launch

import (
	"context"
	"errors"
	"net/http"
	"regexp"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
)

const op = "launch"

// refused is an error about what cannot be done as things are.
func refused(why string, fix ...string) *cli.Failure {
	return &cli.Failure{Op: op, Err: errors.New(why), Exit: cli.ExitRefused, Fix: fix}
}

// misused is an error about how the command was called.
func misused(why string, fix ...string) *cli.Failure {
	return &cli.Failure{Op: op, Err: errors.New(why), Exit: cli.ExitUsage, Fix: fix}
}

// isDropletLimit reports whether DigitalOcean rejected a create because of the account's droplet limit.
func isDropletLimit(err error) bool {
	refusal, ok := errors.AsType[*cloud.RefusedError](err)
	return ok && cloud.IsDropletLimit(refusal.Message)
}

// failure is an error that ended a launch, with what the user can do if the cause is known.
func failure(err error) *cli.Failure {
	if f, ok := errors.AsType[*cli.Failure](err); ok && f.Op == op {
		return f
	}
	f := &cli.Failure{Op: op, Err: err, Exit: cli.ExitFailed}
	if cause, ok := errors.AsType[*provision.RemoteError](err); ok {
		f.Fix = cause.Fixes()
	}
	if cause, ok := errors.AsType[*client.Error](err); ok {
		f.Fix = cause.Fix()
	}
	if provision.IsHostKeyError(err) {
		f.Fix = append(f.Fix, rebuiltFix)
	} else if _, isOut := errors.AsType[*unreachableError](err); isOut {
		f.Fix = append(f.Fix, "check that this machine's firewall and --admin-from allow connections to the droplet's TCP port 22")
	}
	refusal, isRefused := errors.AsType[*cloud.RefusedError](err)
	switch {
	case errors.Is(err, context.Canceled):
		f.Err = describeInterrupt(err)
		f.Exit = cli.ExitInterrupted
	case errors.Is(err, errUnknownHost):
		f.Fix = append(f.Fix, "run launch on the machine that created the cluster, or copy ~/.config/doproxy/clusters from it")
	case isRefused && refusal.Field == inventory.TokenField:
		f.Exit = cli.ExitDenied
		f.Fix = append(f.Fix, deniedFixes(refusal)...)
	case isRefused:
		f.Exit = cli.ExitRefused
	case errors.Is(err, cloud.ErrThrottled), errors.Is(err, cloud.ErrAmbiguous):
		f.Exit = cli.ExitUnavailable
		f.Fix = append(f.Fix, "check this machine's connection and https://status.digitalocean.com, and retry")
	}
	return f
}

// describeInterrupt returns the error to show for an interrupt, which is more than a word only if a call kept failing.
func describeInterrupt(err error) error {
	if interrupt, ok := errors.AsType[interruptedError](err); ok {
		return errors.New(interrupt.Error())
	}
	return errors.New("interrupted")
}

var aboutBilling = regexp.MustCompile(`(?i)payment|billing|balance`)

// deniedFixes returns the fixes for a denied request, the likeliest first. Status 403 can mean a missing scope or an unpaid account.
func deniedFixes(refusal *cloud.RefusedError) []string {
	const scopesFix = "use a token with the scopes in `doproxy help docs/configuration.md#token-scopes`"
	if refusal.Status != http.StatusForbidden {
		return []string{scopesFix}
	}
	if aboutBilling.MatchString(refusal.Message) {
		return []string{billingFix}
	}
	return []string{scopesFix, "if the token has those scopes, " + billingFix}
}
