package api

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// PoolChanges are the fields in which two pools differ, in the order in which they are declared, with hashes in place of secrets.
// before is nil for a pool that did not exist.
func PoolChanges(meta *inventory.Meta, before, after *inventory.Pool) []*pb.FieldChange {
	old := inventory.PoolSpec{Name: after.Name}
	desired := ""
	if before != nil {
		old = before.PoolSpec
		desired = fmt.Sprint(before.WithoutStop().Desired)
	}
	found := specChanges(withHashes(meta, old), withHashes(meta, after.PoolSpec), before == nil)
	found = append(found, maintenanceChanges(before, after)...)
	found = append(found, lockChanges(before, after)...)
	if after.Members != nil { // doproxy neither names nor counts them
		return slices.DeleteFunc(found, func(c *pb.FieldChange) bool { return c.Field == "hostname_prefix" })
	}
	if size := fmt.Sprint(after.WithoutStop().Desired); size != desired { // it stands behind the names
		i := 0
		if len(found) > 0 && found[0].Field == "hostname_prefix" {
			i = 1
		}
		found = slices.Insert(found, i, &pb.FieldChange{Field: "desired", Before: desired, After: size})
	}
	return found
}

// maintenanceChanges has the beginning or end of a pool's manual maintenance. before is nil for a new pool.
func maintenanceChanges(before, after *inventory.Pool) []*pb.FieldChange {
	describe := func(p *inventory.Pool) string {
		if p == nil || p.ManualMaintenance == nil {
			return "off"
		}
		text := p.ManualMaintenance.String()
		if p.ManualMaintenance.StopsWork {
			text += ", with work stopped"
		}
		if p.IsEndingMaintenance() {
			text += ", until the declared checks pass"
		}
		return text
	}
	if describe(before) == describe(after) {
		return nil
	}
	return []*pb.FieldChange{{Field: "manual_maintenance", Before: describe(before), After: describe(after)}}
}

// dependentDefault is a key whose default depends on the rest of the pool, so that the schema cannot supply it.
type dependentDefault struct {
	key   string
	isSet func(*inventory.PoolSpec) bool
	// writeOut sets the key in a specification to the value that holds in another.
	writeOut func(s, from *inventory.PoolSpec)
}

const streamDrainKey = "policy.stream_drain_deadline"

var dependentDefaults = []dependentDefault{
	{
		key:      "rollout.max_surge",
		isSet:    func(s *inventory.PoolSpec) bool { return s.Rollout != nil && s.Rollout.MaxSurge != nil },
		writeOut: func(s, from *inventory.PoolSpec) { s.Rollout = withMaxSurge(from) },
	},
	{
		key:      "backend.generation_affinity",
		isSet:    func(s *inventory.PoolSpec) bool { return s.Backend.GenerationAffinity != nil },
		writeOut: func(s, from *inventory.PoolSpec) { s.Backend.GenerationAffinity = new(from.GenerationAffinity()) },
	},
	{
		key:      streamDrainKey,
		isSet:    func(s *inventory.PoolSpec) bool { return s.Policy.StreamDrainDeadline != 0 },
		writeOut: func(s, from *inventory.PoolSpec) { s.Policy.StreamDrainDeadline = from.StreamDrainDeadline() },
	},
}

// specChanges compares two pools' specs.
func specChanges(before, after inventory.PoolSpec, isNew bool) []*pb.FieldChange {
	previous := before
	if isNew { // a new pool is compared with its own defaults
		previous.Template = after.Template
		previous.Worker = after.Worker
		previous.Backend.TCPPort = after.Backend.TCPPort
		previous.Policy.DrainDeadline = after.Policy.DrainDeadline
	}
	before.Backend.HealthAsClient = new(before.Backend.ChecksAsClient() || isNew && after.IsWebContainer())
	after.Backend.HealthAsClient = new(after.Backend.ChecksAsClient())

	// Writing out the default of drain_deadline changes that of stream_drain_deadline.
	changesStreams := previous.StreamDrainTime() != after.StreamDrainTime()
	type sides struct{ wasSet, isSet bool }
	writtenOut := map[string]sides{}
	for _, d := range dependentDefaults {
		s := sides{d.isSet(&before), d.isSet(&after)}
		if s.wasSet != s.isSet || d.key == streamDrainKey && changesStreams {
			writtenOut[d.key] = s
			d.writeOut(&before, &previous)
			d.writeOut(&after, &after)
		}
	}

	found := changes(before, after)
	for _, c := range found {
		if s, ok := writtenOut[c.Field]; ok {
			c.Before = markDefault(c.Before, s.wasSet)
			c.After = markDefault(c.After, s.isSet)
		}
	}
	return found
}

// withMaxSurge returns a copy of a pool's rollout policy in which the effective max_surge is explicit.
func withMaxSurge(s *inventory.PoolSpec) *inventory.RolloutPolicy {
	policy := *cmp.Or(s.Rollout, new(inventory.RolloutPolicy))
	policy.MaxSurge = s.RolloutWithDefaults().MaxSurge
	return &policy
}

// SettingsChanges are the fields in which two settings differ, with hashes in place of secrets.
func SettingsChanges(meta *inventory.Meta, before, after *inventory.Settings) []*pb.FieldChange {
	found := changes(*hashedSettings(meta, before), *hashedSettings(meta, after))
	// An empty `https: {}` turns HTTPS on, although none of its fields differs.
	if was, is := before.Ingress.HTTPS, after.Ingress.HTTPS; (was == nil) != (is == nil) && reflect.ValueOf(*cmp.Or(was, is)).IsZero() {
		change := &pb.FieldChange{Field: "ingress.https", Before: "off", After: "on"}
		if is == nil {
			change.Before, change.After = change.After, change.Before
		}
		found = append(found, change)
	}
	return found
}

// DescribeChanges writes all changes in one line; it is empty if there are none.
func DescribeChanges(changes []*pb.FieldChange) string {
	var parts []string
	for _, c := range changes {
		parts = append(parts, fmt.Sprintf("%s: %s → %s", c.GetField(), cmp.Or(c.GetBefore(), "none"), cmp.Or(c.GetAfter(), "none")))
	}
	return strings.Join(parts, ", ")
}

// changes are the fields in which two records differ, with their values as people read them.
func changes(before, after any) []*pb.FieldChange {
	c := &comparison{}
	c.compare("", reflect.ValueOf(before), reflect.ValueOf(after))
	return c.found
}

type comparison struct{ found []*pb.FieldChange }

func (c *comparison) report(path, before, after string) {
	c.found = append(c.found, &pb.FieldChange{Field: FieldPath(path), Before: before, After: after})
}

func (c *comparison) compare(path string, before, after reflect.Value) {
	fields := schema.Of(before.Type())
	for i := range fields {
		f := &fields[i]
		at, a, b := path+f.Name, before.FieldByIndex(f.Index), after.FieldByIndex(f.Index)
		switch {
		case f.Name == "applied_image" || f.Name == "port_detected" || f.Name == "runtime_version": // the server's bookkeeping
		case f.Type == variantType:
			c.compareVariants(at, before.Interface().(inventory.Template), after.Interface().(inventory.Template))
		case at == secretsField, "template."+at == secretsField:
			c.compareSecrets(at, a.Interface().(map[string]string), b.Interface().(map[string]string))
		case f.IsStruct() && !f.IsList():
			c.compare(at+".", orEmpty(a), orEmpty(b))
		default:
			textBefore, isSetBefore := describeField(f, a)
			text, isSet := describeField(f, b)
			if textBefore != text { // a default that is written out changes nothing
				c.report(at, markDefault(textBefore, isSetBefore), markDefault(text, isSet))
			}
		}
	}
}

const secretsField = "template.container.secrets"

// compareSecrets reports each changed secret by name. Their hashes are omitted, because they differ between a dry run and the change.
func (c *comparison) compareSecrets(path string, before, after map[string]string) {
	const hidden = "***"
	names := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	for _, name := range lists.Set(names) {
		switch field := path + "." + name; {
		case before[name] == after[name]:
		case before[name] == "":
			c.report(field, "", hidden)
		case after[name] == "":
			c.report(field, hidden, "")
		default:
			c.report(field, hidden, hidden+" (changed)")
		}
	}
}

// orEmpty returns the struct that a value is or points to.
func orEmpty(v reflect.Value) reflect.Value {
	switch {
	case v.Kind() != reflect.Pointer:
		return v
	case v.IsNil():
		return reflect.Zero(v.Type().Elem())
	}
	return v.Elem()
}

// describeField writes a field's value for people. isSet is false if it is the default that holds in its place.
func describeField(f *schema.Field, v reflect.Value) (text string, isSet bool) {
	isNil := v.Kind() == reflect.Pointer && v.IsNil()
	if !isNil && v.Kind() == reflect.Pointer {
		v = v.Elem()
		if zero := f.Tag.Get("zero"); zero != "" && v.IsZero() {
			return zero, true
		}
		return describe(v), true
	}
	if !v.IsZero() {
		return describe(v), true
	}
	text = f.Unset()
	return text, text == "" || isNil && !f.Default.IsValid()
}

func markDefault(text string, isSet bool) string {
	if isSet {
		return text
	}
	return text + " (default)"
}

func describe(v reflect.Value) string {
	switch v.Kind() {
	case reflect.Slice:
		var items []string
		for i := range v.Len() {
			items = append(items, describe(v.Index(i)))
		}
		return strings.Join(items, ", ")
	case reflect.Map:
		var items []string
		all := v.Interface().(map[string]string)
		for key, value := range lists.ByKey(all) {
			items = append(items, key+"="+value)
		}
		return strings.Join(items, ", ")
	case reflect.Struct:
		if _, isText := reflect.TypeAssert[fmt.Stringer](v); !isText {
			return "(" + describeFields(v, " ") + ")"
		}
	}
	return fmt.Sprint(v.Interface())
}

// describeFields writes the fields that are set: "utilization 0.9, add 2".
func describeFields(v reflect.Value, between string) string {
	var parts []string
	fields := schema.Of(v.Type())
	for i := range fields {
		if at := v.FieldByIndex(fields[i].Index); !at.IsZero() {
			parts = append(parts, strings.ReplaceAll(fields[i].Name, "_", between)+" "+describe(reflect.Indirect(at)))
		}
	}
	return strings.Join(parts, ", ")
}
