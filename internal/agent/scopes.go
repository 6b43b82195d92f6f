package agent

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/secret"
	"github.com/doproxy/doproxy/node"
)

// scopesInterval is the time between two looks at what the answers of DigitalOcean have shown.
const scopesInterval = 5 * time.Second

const (
	// scopesDelay leaves the first API calls of a new leader to the failover that may have elected it.
	scopesDelay = 15 * time.Second
	// scopesCalls is the most API calls that one check takes.
	scopesCalls = 10
	// A failed check is repeated after a backoff between these, because each takes several calls.
	shortestScopesRetry, longestScopesRetry = time.Minute, 15 * time.Minute
)

// scopeCheck is the state of the one check that each token gets.
type scopeCheck struct {
	due      time.Time // zero once it has succeeded
	failures int
	excess   []string
}

func (c *scopeCheck) isDue() bool { return !c.due.IsZero() && !time.Now().Before(c.due) }

func (c *scopeCheck) record(excess []string, err error) {
	if err == nil {
		*c = scopeCheck{excess: excess}
		return
	}
	c.failures++
	c.due = time.Now().Add(control.Backoff(c.failures, shortestScopesRetry, longestScopesRetry))
}

// watchScopes reports, for as long as this node leads, which scopes its DigitalOcean token lacks,
// which ones it has beyond need, and whether it is short-lived.
func (a *agent) watchScopes(ctx context.Context, api *digitalocean.Client) {
	defer a.reporter.SetConditions(node.SourceToken)
	since := timing.Stamp(a.o.Now())
	first := time.Now().Add(scopesDelay)
	check := scopeCheck{due: first}
	for token := a.token.current(); ; {
		if current := a.token.current(); current != token {
			api.ForgetScopes()
			token = current
			check = scopeCheck{due: first}
		}
		if check.isDue() && a.budget.Allowances(time.Now())[cloud.Poll].N >= scopesCalls {
			check.record(api.CheckScopes(ctx, usedFeatures(a.mirror.State())...))
		}
		conditions := scopeConditions(a.cfg.Node, since, api.MissingScopes(), check.excess)
		if secret.IsOAuthToken(token) {
			conditions = append(conditions, shortLivedCondition(a.cfg.Node, since))
		}
		if !reflect.DeepEqual(conditions, a.reporter.Conditions(node.SourceToken)) {
			for _, c := range conditions {
				a.logger.Warn("the DigitalOcean token has a problem", "problem", c.Message, "fix", c.Fix)
			}
			a.reporter.SetConditions(node.SourceToken, conditions...)
		}
		if timing.Sleep(ctx, scopesInterval) != nil {
			return
		}
	}
}

// usedFeatures returns the features for which the cluster needs its token.
func usedFeatures(s *inventory.State) []digitalocean.Feature {
	features := []digitalocean.Feature{digitalocean.FeatureDroplets}
	usesKeys := s.Settings.LoadBalancers.IsEnabled() && len(s.Settings.LoadBalancers.SSHKeys)+len(s.Settings.DefaultSSHKeys()) > 0
	for pool := range s.Pools.Values() {
		usesKeys = usesKeys || len(pool.Template.SSHKeys)+len(s.Settings.DefaultSSHKeys()) > 0
	}
	if usesKeys {
		features = append(features, digitalocean.FeatureSSHKeys)
	}
	if len(s.Settings.Ingress.ReservedIPs) > 0 {
		features = append(features, digitalocean.FeatureReservedIPs)
	}
	usesDNS := slices.ContainsFunc(s.SiteNames(), func(name string) bool {
		return s.Settings.Ingress.HTTPS.UsesDNSChallenge(name) && !s.SiteCertificates.Get(name).IsCustom()
	})
	if len(s.Settings.Ingress.DNS) > 0 || usesDNS {
		features = append(features, digitalocean.FeatureDNS)
	}
	return features
}

// scopeConditions returns a condition for scopes that a node's token lacks, and one for those that
// it has beyond need.
func scopeConditions(name string, since time.Time, missing, excess []string) (all []inventory.Condition) {
	const fix = "create a token with the scopes in `doproxy help docs/configuration.md#token-scopes`, and run `doproxy cluster rotate-token`"
	add := func(kind inventory.EventType, format, fix string, scopes []string) {
		if len(scopes) > 0 {
			all = append(all, inventory.Condition{Key: string(kind), Type: kind, Node: name, Since: since, Fix: fix,
				Message: fmt.Sprintf(format, strings.Join(scopes, ", "))})
		}
	}
	add(condition.TokenMissingScopes, "DigitalOcean rejects requests: this node's token lacks scopes, or the account is locked or unpaid: %s",
		"check the account's status at DigitalOcean; if it is active, "+fix, missing)
	add(condition.TokenExcessScopes,
		"this node's DigitalOcean token has more scopes than doproxy needs, such as %s, which increases the damage if it leaks", fix, excess)
	return all
}

// shortLivedCondition returns the condition of a node that has an OAuth token.
func shortLivedCondition(name string, since time.Time) inventory.Condition {
	return inventory.Condition{
		Key: string(condition.TokenShortLived), Type: condition.TokenShortLived, Node: name, Since: since,
		Message: "this node's DigitalOcean token " + secret.OAuthProblem,
		Fix:     secret.PersonalTokenFix + ", and run `doproxy cluster rotate-token`",
	}
}
