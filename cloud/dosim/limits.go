package dosim

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
)

// KeyListsPerMinute is DigitalOcean's limit for GET /v2/account/keys. Source: DigitalOcean API v2, "Rate limit".
const KeyListsPerMinute = 10

// newAccountMonthly is the monthly price of the most expensive size that a new account may use, in US dollars. Source: a new account's
// recorded response to GET /v2/sizes (OpenRouterLabs/spawn 8b9f9a0e), which has only Basic sizes.
const newAccountMonthly = 56

// AsNewAccount returns the options with the resource limits of a new DigitalOcean account.
func (o Options) AsNewAccount() Options {
	o.DropletLimit = 3
	o.ReservedIPLimit = 3
	o.RestrictSizes = true
	return o
}

// isRestricted reports whether a size is above the account's tier.
func (o *Options) isRestricted(slug string) bool {
	s := findSize(slug) // the catalogue's price decides, not one that a test has set
	isInLowestTier := strings.Contains(s.Description, "Basic") && s.PriceMonthly <= newAccountMonthly
	return o.RestrictSizes && !isInLowestTier
}

// Limits are how many resources the account may have.
type Limits struct {
	Droplets    int `json:"droplets,omitempty"`
	ReservedIPs int `json:"reserved_ips,omitempty"`
	// AllSizes raises the account's tier, which ends Options.RestrictSizes.
	AllSizes bool `json:"all_sizes,omitempty"`
}

// SetLimits changes the limits that are not 0, until the simulator restarts.
func (a Admin) SetLimits(ctx context.Context, l Limits) error {
	return a.call(ctx, http.MethodPatch, "limits", l, nil)
}

// adminSetLimits is PATCH /_sim/limits.
func (s adminAPI) adminSetLimits(r *http.Request) (any, error) {
	var l Limits
	if err := decodeAdmin(r, &l); err != nil {
		return nil, err
	}
	if l.Droplets < 0 || l.ReservedIPs < 0 {
		return nil, fmt.Errorf("droplets is %d and reserved_ips is %d: give no negative limit", l.Droplets, l.ReservedIPs)
	}

	s.options.DropletLimit = cmp.Or(l.Droplets, s.options.DropletLimit)
	s.options.ReservedIPLimit = cmp.Or(l.ReservedIPs, s.options.ReservedIPLimit)
	if l.AllSizes {
		s.options.RestrictSizes = false
	}
	return Limits{Droplets: s.options.DropletLimit, ReservedIPs: s.options.ReservedIPLimit, AllSizes: !s.options.RestrictSizes}, nil
}
