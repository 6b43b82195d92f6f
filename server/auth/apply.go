package auth

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// grantedFields lists, by section, the fields of a pool that Identity.AllowApply may change. Every other field is denied, including new
// ones. Add a field only if it cannot attract another pool's requests, send requests elsewhere, read a secret, or widen network access.
var grantedFields = map[string]string{
	"":         "min max ephemeral_data",
	"template": "region size image ssh_keys user_data ipv6 monitoring backups",
	"template.container": "entrypoint memory init stop_signal health_command runtime_version " +
		"image digest applied_image command port port_detected env registry release_command release_timeout secrets",
	"template.variants":   "name region size image user_data capacity weight share priority",
	"backend":             grantedOptions(),
	"backend.rate_limit":  "requests period exempt",
	"backend.maintenance": "enabled page retry_after allow",
	"backend.tls":         "ca server_name accept_any system_ca",
	"policy":              "boot_deadline drain_deadline stream_drain_deadline scale_in_order placement max_age",
	"autoscaling": "mode requests_per_second concurrency target_utilization tolerance stabilization_window scale_in_percent " +
		"scale_out_percent seasonal idle_timeout",
	"autoscaling.metrics":   "type target",
	"autoscaling.steps":     "utilization add add_percent",
	"autoscaling.schedules": "name cron time_zone duration min max desired",
	"rollout":               "start max_surge max_unavailable min_healthy_time healthy_deadline weight_ramp",
	"rollout.canary":        "droplets duration min_requests deadline",
	"rollout.checks":        "path status",
	"healing":               "off unhealthy_after powered_off outliers",

	"policy.maintenance_window": "cron duration time_zone",
	"template.container.jobs":   "name cron time_zone command timeout",
}

// grantedOptions returns the backend options that are declared for deployers. An option with fields of its own is a section instead.
func grantedOptions() (names string) {
	for _, f := range schema.WithTrait[inventory.Backend]("deployer") {
		if !f.IsStruct() {
			names += f.Name + " "
		}
	}
	return names
}

// checkApply admits only the caller's own pools. Even unchanged settings are denied, because the response would confirm a guessed secret.
func (i *Identity) checkApply(req *pb.ApplyRequest) error {
	if req.GetPool() == nil {
		return errNotGranted(i, "cluster settings", "move the cluster settings, such as ingress, to a separate file that an admin applies")
	}
	if !slices.ContainsFunc(i.Pools, func(pool string) bool { return api.PoolName(pool) == req.GetPool().GetName() }) {
		return withClaim(errOtherPool(i, "Apply"), "Apply")
	}
	return nil
}

// CheckPoolChange returns an error if a caller with AllowApply changes a field that the grant does not cover.
func (i *Identity) CheckPoolChange(before, after *inventory.PoolSpec) error {
	if !i.AllowApply {
		return nil
	}
	fields, err := deniedChanges(before, after)
	if err != nil {
		return err
	}
	fields = append(fields, deniedImages(&before.Template, &after.Template)...)
	if len(fields) == 0 {
		return nil
	}
	return errNotGranted(i, strings.Join(fields, ", ")+" of pool "+before.Name,
		"keep the values from `doproxy pool show "+before.Name+" -o yaml`, or have an admin apply the file first")
}

// deniedImages returns the field by which a container pool would boot a snapshot or custom image that it does not have yet. Such an image
// may hold another droplet's data. Removing the container is denied too, because a second change could then choose any image.
func deniedImages(before, after *inventory.Template) []string {
	if before.Container == nil {
		return nil
	}
	if after.Container == nil {
		return []string{"template.container"}
	}

	known := lists.Map(before.Resolve(), func(v inventory.Variant) string { return v.Image })
	for _, v := range after.Resolve() {
		_, err := strconv.Atoi(v.Image)
		isPrivate := err == nil // only public images have a slug
		if isPrivate && !slices.Contains(known, v.Image) {
			return []string{"template.image (to the private image " + v.Image + ")"}
		}
	}
	return nil
}

// deniedChanges returns the fields outside grantedFields that differ. It compares the stored form, so no field can be overlooked.
func deniedChanges(before, after any) ([]string, error) {
	values := [2]map[string]string{{}, {}}
	for i, spec := range []any{before, after} {
		data, err := json.Marshal(spec)
		if err != nil {
			return nil, err
		}
		var tree any
		if err := json.Unmarshal(data, &tree); err != nil {
			return nil, err
		}
		collectDenied(values[i], "", tree)
	}
	fields := slices.AppendSeq(slices.Collect(maps.Keys(values[0])), maps.Keys(values[1]))
	return slices.DeleteFunc(lists.Set(fields), func(field string) bool { return values[0][field] == values[1][field] }), nil
}

// collectDenied adds the values that are not granted to a map by field. The values of a list's elements are concatenated.
func collectDenied(values map[string]string, field string, value any) {
	granted, isSection := grantedFields[field]
	list, isList := value.([]any)
	object, isObject := value.(map[string]any)
	switch {
	case isSection && isList:
		for _, element := range list {
			collectDenied(values, field, element)
		}
	case isSection && isObject:
		for key, member := range object {
			if !slices.Contains(strings.Fields(granted), key) {
				collectDenied(values, strings.TrimPrefix(field+"."+key, "."), member)
			}
		}
	default:
		values[field] += fmt.Sprintf("%#v\n", value)
	}
}

func errNotGranted(i *Identity, what, fix string) error {
	e := denied(i, api.ReasonRoleMissing, fmt.Sprintf("%s may not change %s", i.Name, what))
	e.Metadata["fix"] = fix
	e.Claim = api.NothingChanged
	return e
}
