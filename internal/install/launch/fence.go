package launch

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/cloud"
)

// A recovery is safe only if no member of the old store can return. Two that are powered on again would be a majority, with a leader that
// moves the reserved IP and deletes droplets. So they are deleted first.

func isOff(d cloud.Droplet) bool { return d.Status == "off" }

// missingMembers returns the droplets of the machines that were set up and are not among the cluster's droplets.
func missingMembers(r *record, droplets []cloud.Droplet) (missing []int64) {
	for _, m := range r.Machines {
		if m.IsReady && !slices.Contains(ids(droplets), m.Droplet) {
			missing = append(missing, m.Droplet)
		}
	}
	return missing
}

// checkDeleted fails if a missing member's droplet has only lost its tag. The firewall then cuts it off, but it still runs.
func (a *resources) checkDeleted(ctx context.Context, missing []int64) error {
	var untagged []string
	for _, id := range slices.Compact(slices.Sorted(slices.Values(missing))) {
		if d, err := a.Droplet(ctx, id); err == nil {
			untagged = append(untagged, d.Name)
		} else if !errors.Is(err, cloud.ErrNotFound) {
			return err
		}
	}
	if len(untagged) == 0 {
		return nil
	}
	tag := tagOf(a.cluster)
	return refused(fmt.Sprintf("the tag %s is missing from %s, which the store needs; nothing was created",
		tag, strings.Join(untagged, ", ")), "restore it: `doctl compute droplet tag "+strings.Join(untagged, " ")+" --tag-name "+tag+"`")
}

// deleteLost deletes the droplets that a recovery gives up, unless one was powered on since the plan was made.
func (a *resources) deleteLost(ctx context.Context, lost []cloud.Droplet) error {
	for _, planned := range lost {
		switch d, err := a.Droplet(ctx, planned.ID); {
		case errors.Is(err, cloud.ErrNotFound):
		case err != nil:
			return err
		case isOff(planned) && !isOff(d):
			return refused(d.Name + " was powered on meanwhile, so the store may need no recovery; nothing was deleted")
		}
	}
	if err := a.deleteDroplets(ctx, "lost load balancers", tagOf(a.cluster), lost); err != nil {
		return err
	}
	return a.folder.change(func(r *record) {
		maps.DeleteFunc(r.Machines, func(_ string, m *machineRecord) bool { return slices.Contains(ids(lost), m.Droplet) })
	})
}
