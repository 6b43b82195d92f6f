package launch

import (
	"context"
	"fmt"
	"strings"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/inventory/secret"
)

const billingFix = "check the account's billing and payment method at https://cloud.digitalocean.com/account/billing"

// checkStanding rejects a new cluster in an account that cannot create droplets. It never blocks or delays a repair.
func (pl *planner) checkStanding(ctx context.Context, p *plan) error {
	isRequired := pl.isNew && len(p.create) > 0
	var standing cloud.Standing
	err := pl.retry(ctx, func(err error) bool { return isRequired && isAmbiguous(err) }, func() (err error) {
		standing, err = pl.account.Standing(ctx)
		return err
	})
	if err != nil && isRequired {
		return err
	}

	reason, fix := describeStanding(standing)
	if reason == "" {
		return nil
	}
	if isRequired && (standing.IsLocked || standing.IsUnverified) {
		return refused(reason, fix)
	}
	pl.console.Warnf("%s; %s", reason, fix)
	return nil
}

// describeStanding returns what is wrong with an account and what to do about it, or nothing.
func describeStanding(s cloud.Standing) (reason, fix string) {
	quote := ""
	if message := strings.TrimSpace(s.Message); message != "" {
		quote = fmt.Sprintf(": %q", message)
	}

	switch {
	case s.IsLocked:
		return "the DigitalOcean account is locked" + quote, billingFix + ", or contact DigitalOcean's support"
	case s.IsUnverified:
		return "the DigitalOcean account's email address is not verified" + quote, "follow the link in DigitalOcean's confirmation email"
	case s.HasWarning:
		return "the DigitalOcean account has a warning" + quote, "resolve it at https://cloud.digitalocean.com"
	}
	return "", ""
}

// checkToken rejects an OAuth token that the plan would give to the cluster. A repair uses it only for this run.
func (pl *planner) checkToken(p *plan) error {
	if pl.isNew || p.rebuilds {
		return pl.checkClusterToken()
	}
	if secret.IsOAuthToken(pl.token) && !pl.allowsOAuth {
		pl.console.Warnf("this is a short-lived OAuth token, so the cluster keeps its own token; if this one expires during the run, " +
			"run the command again with a new one")
	}
	return nil
}

// checkClusterToken returns why the token of this run may not become the cluster's.
func (w *spec) checkClusterToken() error {
	if !secret.IsOAuthToken(w.token) || w.allowsOAuth {
		return nil
	}
	return refused("the DigitalOcean token "+secret.OAuthProblem, secret.PersonalTokenFix, secret.AllowOAuthFix)
}
