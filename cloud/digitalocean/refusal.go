package digitalocean

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/inventory"
)

// explainRefusal adds to a refused create which field of the template keeps it from succeeding ever, if one does, and whether there is no
// room. DigitalOcean says both in words only, which vary: "Size is not available in this region.", "Region is not available",
// "nyc2 is unavailable.". So the template is compared with what DigitalOcean offers. A size that has just been sold out may still be
// offered: a refusal that nothing in the template explains, nor the account's limits or tier, is one for lack of capacity.
func (c *Client) explainRefusal(ctx context.Context, t inventory.Template, err error) error {
	refused, ok := errors.AsType[*cloud.RefusedError](err)
	if !ok || refused.Status == 0 || refused.Field != "" {
		return err
	}
	if IsDropletLimit(refused.Message) {
		refused.Message = strings.TrimRight(refused.Message, ".") + " (" + DropletLimitFix + ")"
		return err
	}
	if isAboveTier(refused.Message) {
		refused.Field = "template.size"
		refused.Message = fmt.Sprintf("%s (for %s, %s)", strings.TrimRight(refused.Message, "."), t.Size, cloud.TierFix)
		return err
	}
	faults, _ := c.CheckTemplate(ctx, t) // what it could not look at it may find next time
	refused.Capacity = len(faults) == 0
	var reasons []string
	for _, f := range faults {
		refused.Capacity = refused.Capacity || f.Capacity
		if !f.Temporary {
			refused.Field = cmp.Or(refused.Field, f.Field)
			reasons = append(reasons, f.Message) // who knows the whole template names the field in it
		}
	}
	if len(reasons) > 0 {
		refused.Message = fmt.Sprintf("%s (%s)", strings.TrimRight(refused.Message, "."), strings.Join(reasons, "; "))
	}
	return err
}

// isAboveTier reports whether the message of a rejected create says that the account may not use the size. DigitalOcean has no id for
// that, only the message "This size is currently restricted, please open a ticket to increase your account tier".
func isAboveTier(message string) bool {
	return strings.Contains(strings.ToLower(message), "size is currently restricted")
}

// DropletLimitFix is cloud.DropletLimitFix.
const DropletLimitFix = cloud.DropletLimitFix

// IsDropletLimit reports whether the message of a rejected create says that the account may have no more droplets, of whatever kind.
func IsDropletLimit(message string) bool {
	return cloud.IsDropletLimit(message)
}
