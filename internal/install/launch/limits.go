package launch

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/cloud"
)

const limitsURL = "https://cloud.digitalocean.com/limits"

// shortage is what the account has no room for. It is zero if everything fits.
type shortage struct{ reasons, fixes []string }

// checkLimits rejects a plan that exceeds the account's limits. It names them all, because raising one takes a request to support.
func (pl *planner) checkLimits(ctx context.Context, p *plan, s *observed, pooled int) error {
	droplets, err := pl.checkDropletLimit(ctx, len(p.create)-len(p.twins)-len(p.lost), pooled)
	if err != nil {
		return err
	}
	addresses, err := pl.checkReservedIPLimit(ctx, p, s)
	if err != nil {
		return err
	}

	reasons := slices.Concat(droplets.reasons, addresses.reasons)
	if len(reasons) == 0 {
		return nil
	}
	return refused(strings.Join(reasons, ". Also, "), slices.Concat(droplets.fixes, addresses.fixes)...)
}

// checkDropletLimit only warns if the token may not read the limit, or if the launch fits and a deploy does not.
func (pl *planner) checkDropletLimit(ctx context.Context, machines, pooled int) (shortage, error) {
	var used, limit int
	err := pl.retry(ctx, isAmbiguous, func() (err error) {
		used, limit, err = pl.account.DropletQuota(ctx)
		return err
	})
	if err != nil {
		return shortage{}, err
	}

	surge := 0
	if pooled > 0 {
		surge = pl.deploySurge()
	}
	launched := used + machines + pooled
	if launched+surge <= limit {
		return shortage{}, nil
	}
	ask := fmt.Sprintf("ask for a droplet limit of at least %d at %s", launched+surge, limitsURL)
	if launched <= limit {
		pl.console.Warnf("a deploy temporarily adds %s, but the account's limit of %d leaves room for %d: %s",
			counted(surge, "droplet"), limit, limit-launched, ask+pl.noSurgeAdvice())
		return shortage{}, nil
	}

	needs := fmt.Sprintf("the launch needs %s (%s, %d for pools)",
		counted(machines+pooled, "more droplet"), counted(machines, "load balancer"), pooled)
	if surge > 0 {
		needs += fmt.Sprintf(", and a deploy temporarily adds %d", surge)
	}
	if limit == 0 {
		pl.console.Warnf("%s. The account's droplet limit could not be checked: use a token with the scope account:read, or look up "+
			"the limit at DigitalOcean. A new account may allow only 3", needs)
		return shortage{}, nil
	}

	fixes := []string{ask}
	if used > 0 {
		fixes = append(fixes, "or delete other droplets")
	}
	if pl.isNew && used+1+pooled <= limit {
		fixes = append(fixes, "or try it with one load balancer, without failover: --nodes 1")
	}
	reason := fmt.Sprintf("%s; the account has %d, and its droplet limit is %d", needs, used, limit)
	return shortage{[]string{reason}, fixes}, nil
}

// deploySurge returns the most extra droplets that one deploy takes. A deploy replaces a pool together with those that are linked to it.
func (w *spec) deploySurge() (most int) {
	bySource := map[string]int{}
	for i := range w.shared.Pools {
		pool := &w.shared.Pools[i]
		source := cmp.Or(pool.Template.Source(), pool.Name)
		bySource[source] += min(pool.Desired, pool.RolloutWithDefaults().MaxSurge.Of(pool.Desired))
		most = max(most, bySource[source])
	}
	return most
}

// noSurgeAdvice returns the other way to deploy in a full account, to follow the first. It is empty if a pool needs its surge.
func (w *spec) noSurgeAdvice() string {
	for i := range w.shared.Pools {
		if pool := &w.shared.Pools[i]; !pool.Worker && pool.Desired == 1 {
			return ""
		}
	}
	return ", or set the pools' rollout to {max_surge: 0, max_unavailable: 1}"
}

func (pl *planner) checkReservedIPLimit(ctx context.Context, p *plan, s *observed) (shortage, error) {
	isHeld := func(ip cloud.ReservedIP) bool { return slices.Contains(ids(p.keep), ip.Droplet) }
	if !p.reserve || slices.ContainsFunc(s.reserved, isHeld) { // an interrupted launch may have reserved it
		return shortage{}, nil
	}
	limit, err := reread(ctx, pl.invocation, pl.account.ReservedIPLimit)
	used := len(s.reserved)
	if limit == 0 || used < limit {
		return shortage{}, err
	}

	reason := fmt.Sprintf("the launch needs a reserved IP; the account has %d, and its reserved IP limit is %d", used, limit)
	return shortage{[]string{reason}, []string{
		fmt.Sprintf("ask DigitalOcean's support for a reserved IP limit of at least %d", used+1),
		"or release an unused reserved IP, or list one in " + pl.template.Region + " under ingress.reserved_ips",
	}}, nil
}
