package dosim

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
)

// KeyListsPerMinute is DigitalOcean's limit for GET /v2/account/keys. Source: DigitalOcean API v2, "Rate limit".
const KeyListsPerMinute = 10

// AsNewAccount returns the options with the resource limits of a new DigitalOcean account.
func (o Options) AsNewAccount() Options {
	o.DropletLimit = 3
	o.ReservedIPLimit = 3
	return o
}

// Limits are how many resources the account may have.
type Limits struct {
	Droplets    int `json:"droplets,omitempty"`
	ReservedIPs int `json:"reserved_ips,omitempty"`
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
	return Limits{Droplets: s.options.DropletLimit, ReservedIPs: s.options.ReservedIPLimit}, nil
}
