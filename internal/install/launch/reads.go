package launch

import (
	"context"
	"net/netip"
	"slices"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/remote/cloudaccess"
	"github.com/doproxy/doproxy/inventory"
)

// reread retries a read while it gets a server error or no response.
func reread[T any](ctx context.Context, in *invocation, read func(context.Context) (T, error)) (result T, err error) {
	err = in.retry(ctx, isAmbiguous, func() (err error) {
		result, err = read(ctx)
		return err
	})
	return result, err
}

// Tags adds retries to the account's method.
func (a *resources) Tags(ctx context.Context) (map[string]int, error) {
	return reread(ctx, a.invocation, a.cloudAccount.Tags)
}

// Firewalls adds retries to the account's method.
func (a *resources) Firewalls(ctx context.Context) ([]cloudaccess.Firewall, error) {
	return reread(ctx, a.invocation, a.cloudAccount.Firewalls)
}

// SSHKeys adds retries to the account's method.
func (a *resources) SSHKeys(ctx context.Context) (map[string]string, error) {
	return reread(ctx, a.invocation, a.cloudAccount.SSHKeys)
}

// ReservedIPv4s adds retries to the account's method.
func (a *resources) ReservedIPv4s(ctx context.Context) ([]cloud.ReservedIP, error) {
	return reread(ctx, a.invocation, a.cloudAccount.ReservedIPv4s)
}

// CheckTemplate adds retries to the account's method.
func (a *resources) CheckTemplate(ctx context.Context, t inventory.Template) ([]cloud.TemplateFault, error) {
	return reread(ctx, a.invocation, func(ctx context.Context) ([]cloud.TemplateFault, error) { return a.cloudAccount.CheckTemplate(ctx, t) })
}

// observe returns what the account has. It lists reserved IPv6 addresses only if the file or the backup names one.
func (pl *planner) observe(ctx context.Context) (*observed, error) {
	s, err := pl.account.look(ctx)
	if err != nil {
		return nil, err
	}
	s.monthly, _ = pl.account.MonthlyPrices(ctx) // without them, the plan estimates a month from the hourly prices

	named := pl.shared.Settings.Ingress.ReservedIPs
	if pl.backup != nil {
		named = slices.Concat(named, pl.backup.settings.Ingress.ReservedIPs)
	}
	if slices.ContainsFunc(named, netip.Addr.Is6) {
		s.reserved, err = reread(ctx, pl.invocation, pl.account.ReservedIPs)
	}
	return s, err
}
