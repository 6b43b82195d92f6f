package api

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/fleet/autoscale"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// MaxDroplets is the most that one pool may have.
var MaxDroplets = schema.Declared[inventory.PoolSpec, int]("max", "max")

// MaxHold is the longest time for which a schedule or an override may bound a pool's size.
var MaxHold = time.Duration(schema.Declared[inventory.ScalingSchedule, inventory.Duration]("duration", "max"))

// checks are the rules for the texts of settings.
var checks = func() schema.Checks {
	all := maps.Clone(inventory.Checks)
	all["cron"] = func(s string) string {
		if autoscale.IsCron(s) {
			return ""
		}
		if fields := strings.Fields(s); len(fields) == 5 && endsOnSunday.MatchString(fields[4]) {
			return "has a range of weekdays that ends on Sunday: write Sunday as 7 there, as in 6-7 for the weekend"
		}
		return `must be a cron expression that matches a real date, with five fields (minute, hour, day, month, ` +
			`weekday), such as "0 8 * * 1-5"`
	}
	return all
}()

// ValidatePool says all that is wrong with a pool as an operator wrote it, as far as this
// does not depend on other pools. The error has a google.rpc.BadRequest violation for
// each field, whose name is its path in Pool.
func ValidatePool(m *pb.Pool) error {
	var v Violations
	v.CheckPool(m, "")
	return v.Err()
}

// CheckPool checks all fields of a pool. prefix stands before their names: "pool.".
func (v *Violations) CheckPool(m *pb.Pool, prefix string) {
	if m == nil {
		v.Check(false, strings.TrimSuffix(prefix, "."), "", "is missing: specify a pool")
		return
	}
	name, isName := strings.CutPrefix(m.Name, "pools/")
	v.Check(isName && inventory.ValidName(name) == nil, prefix+"name", m.Name, `must be "pools/" and a name of `+validID)
	var spec inventory.PoolSpec
	v.add(prefix, read(m, &spec))
	spec.Name = "checked"
	v.add(prefix, PoolViolations(&spec, nil))
	if m.Desired != nil {
		v.add(prefix, DesiredViolations(&spec, int(m.GetDesired())))
	}
}

// PoolViolations returns what is wrong with a pool's specification, by the names of records. isGiven is that of schema.Checks.Violations.
func PoolViolations(spec *inventory.PoolSpec, isGiven func(field string) bool) []inventory.Violation {
	found := checks.Violations(spec, isGiven)
	if spec.Members != nil { // it needs neither
		found = slices.DeleteFunc(found, func(v inventory.Violation) bool { return v.Field == "max" || strings.HasPrefix(v.Field, "template.") })
	}
	for i, v := range found {
		// basic_auth may have a password in place of its hash.
		if strings.Contains(v.Field, ".basic_auth") || strings.HasPrefix(v.Field, secretsField+".") {
			found[i].Value = "***"
		}
	}
	hideSecrets(spec, found)
	return found
}

// hideSecrets removes a pool's secrets from the values of its violations, because errors reach logs and the audit trail.
func hideSecrets(spec *inventory.PoolSpec, found []inventory.Violation) {
	if len(found) == 0 {
		return
	}
	spec.WithSecrets(func(field, text string) string {
		for i, v := range found {
			value, isText := v.Value.(string)
			hasSecret := isText && text != ""
			if hasSecret && v.Field == field {
				found[i].Value = strings.ReplaceAll(value, text, "***")
			}
		}
		return text
	})
}

// SettingsViolations returns likewise what is wrong with settings.
func SettingsViolations(s *inventory.Settings, isGiven func(field string) bool) []inventory.Violation {
	found := checks.Violations(s, isGiven)
	hidden := s.WithSecrets(func(_, _ string) string { return "***" })
	urls := map[string]string{"notifications.heartbeat_url": hidden.HeartbeatURL()}
	for i, w := range hidden.Webhooks() {
		urls[fmt.Sprintf("notifications.webhooks[%d].url", i)] = w.URL
	}
	for i, v := range found { // errors reach logs and the audit trail
		if url, isSecret := urls[v.Field]; isSecret {
			found[i].Value = url
		}
	}
	return found
}

// DesiredViolations returns what is wrong with the number of droplets that a pool is to have.
func DesiredViolations(spec *inventory.PoolSpec, desired int) []inventory.Violation {
	if spec.Members != nil && desired != 0 {
		return []inventory.Violation{{Field: "desired", Value: desired, Fix: "does not apply to a pool with members: remove it"}}
	}
	if spec.Min > spec.Max || desired >= spec.Min && desired <= spec.Max {
		return nil
	}
	fix := fmt.Sprintf("must be within min and max, %d to %d", spec.Min, spec.Max)
	return []inventory.Violation{{Field: "desired", Value: desired, Fix: fix}}
}

// add takes over what is wrong with records, by the API's names.
func (v *Violations) add(prefix string, found []inventory.Violation) {
	for _, x := range found {
		v.Check(false, prefix+FieldPath(x.Field), x.Value, x.Fix)
	}
}

// FieldPath returns the path that a field has in the API: max_connections for maxconn.
func FieldPath(path string) string {
	return renamed(path, func(name string) string { return string(apiNames[name]) })
}

// FilePath returns the path in files of a field of the API: maxconn for max_connections.
func FilePath(path string) string {
	return renamed(path, func(name string) string {
		for file, other := range apiNames {
			if string(other) == name {
				return file
			}
		}
		return ""
	})
}

// renamed gives other names to the parts of a path that have one.
func renamed(path string, other func(name string) string) string {
	parts := strings.Split(path, ".")
	for i, name := range parts {
		parts[i] = cmp.Or(other(name), name)
	}
	return strings.Join(parts, ".")
}

// ValidateSettings says all that is wrong with settings as an operator wrote them. The
// error has a google.rpc.BadRequest violation for each field, whose name is its path in
// Settings.
func ValidateSettings(m *pb.Settings) error {
	var v Violations
	v.CheckSettings(m, "")
	return v.Err()
}

// CheckSettings checks all fields of settings. prefix stands before their names:
// "settings.".
func (v *Violations) CheckSettings(m *pb.Settings, prefix string) {
	if m == nil {
		v.Check(false, strings.TrimSuffix(prefix, "."), "", "is missing: specify the settings; empty settings mean no limits and no ingress")
		return
	}
	var settings inventory.Settings
	v.add(prefix, read(m, &settings))
	settings.Ingress.Normalize()
	v.add(prefix, SettingsViolations(&settings, nil))
}

// endsOnSunday matches a range of weekdays that the cron library reads as going backward.
var endsOnSunday = regexp.MustCompile(`(?i)-(sun|0)\b`)
