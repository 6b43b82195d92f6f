package launch

import (
	"context"
	"errors"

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
		f.Err, f.Exit = errors.New("interrupted"), cli.ExitInterrupted
	case errors.Is(err, errUnknownHost):
		f.Fix = append(f.Fix, "run launch on the machine that created the cluster, or copy ~/.config/doproxy/clusters from it")
	case isRefused && refusal.Field == inventory.TokenField:
		f.Exit = cli.ExitDenied
		f.Fix = append(f.Fix, "use a token with the scopes in `doproxy help docs/configuration.md#token-scopes`")
	case isRefused:
		f.Exit = cli.ExitRefused
	case errors.Is(err, cloud.ErrThrottled), errors.Is(err, cloud.ErrAmbiguous):
		f.Exit = cli.ExitUnavailable
		f.Fix = append(f.Fix, "check this machine's connection and https://status.digitalocean.com, and retry")
	}
	return f
}
