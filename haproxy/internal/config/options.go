package config

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

// A backend option is declared in inventory.Backend, and templates read it from Backend.Options. Only the options that custom templates
// and Go programs already know by another name have a field of their own.

// ownFields are the keys below backend that Backend and Server have fields for.
var ownFields = func() map[string]bool {
	keys := map[string]bool{
		"port": true, "slow_start": true, "remote_address": true, "plaintext_over_internet": true, "variables": true, "maintenance": true,
	}
	for f := range reflect.TypeFor[Backend]().Fields() {
		if key, ok := strings.CutPrefix(f.Tag.Get("option"), "backend."); ok {
			keys[key] = true
		}
	}
	return keys
}()

// otherOptions returns the value of Backend.Options for a pool's settings.
func otherOptions(b inventory.Backend) inventory.Backend {
	v := reflect.ValueOf(&b).Elem()
	fields := schema.Of(v.Type())
	for i := range fields {
		if ownFields[fields[i].Name] {
			v.FieldByIndex(fields[i].Index).SetZero()
		}
	}
	return b
}

// options validates Backend.Options by their declarations, because a record may have been edited by hand. The embedding type hides the
// rules that involve several options, some of which are zero here.
func (v *Validation) options(b *Backend, at func(field string) string) {
	if reflect.ValueOf(&b.Options).Elem().IsZero() {
		return
	}
	for _, x := range inventory.Checks.Violations(&singleOptions{b.Options}, nil) {
		v.check(false, at(x.Field), x.Value, x.Fix)
	}
}

type singleOptions struct{ inventory.Backend }

// Violations implements schema.Checker.
func (*singleOptions) Violations() []schema.Violation { return nil }

// optionTag returns the tags that unusedoptions.go describes for a field of Backend.Options. No released version has these options, so a
// template that ignores one is rejected.
func optionTag(f *reflect.StructField) reflect.StructTag {
	key, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return f.Tag + reflect.StructTag(fmt.Sprintf(` option:"backend.%s" ignored:"error"`, key))
}
