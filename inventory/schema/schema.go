// Package schema reads what a struct type declares of the fields that people set. What repeats these fields (files, the API's messages,
// checks, lists of changes, the reference) goes by the declaration, so that a field is described in one place.
//
// The tags of a field are:
//
//	json:"name"        its name in records, which is that in files and in the API too
//	name:"name"        its name in files alone, of a type that has other names in JSON, or none
//	default:"2s"       what zero stands for
//	none:"no limit"    what a field that is not set means, in words, where the default does not say it
//	zero:"no limit"    what a zero that is set means, in words
//	initial:"50"       what an agent stores if it is not set
//	min:"1" max:"9"    bounds of a value that is set
//	step:"1s"          what a duration must be a multiple of; 1ms if it is not there, which is what HAProxy takes
//	oneof:"a b"        the words that it may be; the first is the default, unless "none" describes another
//	alias:"b=a"        the word b of oneof is stored as a, which older versions understand
//	required:"yes"     zero stands for nothing, although there is a list of words
//	check:"path"       the Check of its text
//	like:"nyc3"        an example, for errors
//	before:"min"       the field before which it stands, if that is one of an embedded struct
//	file:"ca_file"     the key under which files may name another file that has the text
//	most:"20"          how many entries a list or a map may have; 100 if it is not there
//	twice:"ok"         a list may have an entry twice
//	fold:"lower"       letters that differ in case mean the same: the value is kept in lower case
//	fold:"idn"         the value has a host, which is kept in its ASCII form if it is an international name
//	fold:"host"        both of these
//	traits:"a b"       words by which other packages select fields; see inventory.Backend
//	changes:"droplets" what a change does: "droplets" replaces them, "haproxy" changes its configuration, "nothing" neither;
//	                   fields without it do what the struct does that they are in
package schema

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/doproxy/doproxy/internal/model/idn"
)

// Field is one field that people set.
type Field struct {
	Name  string
	Index []int // for reflect.Value.FieldByIndex
	// Type is that of one value: of an entry, if the field is a list, and of what a pointer points to.
	Type reflect.Type
	Tag  reflect.StructTag
	// Default is what zero stands for, or not valid.
	Default reflect.Value
	// OneOf are the words that the value may be.
	OneOf []string

	min, max reflect.Value
	isList   bool
	// Validation needs these for every value, and reading a tag is slow.
	maxEntries int
	check      string
	isOptional bool
}

// maxEntries bounds every list that people write, unless its tag has another number.
const maxEntries = 100

var known sync.Map // []Field by reflect.Type

// Of returns the fields of a struct type, in their order. The slice is shared.
func Of(t reflect.Type) []Field {
	if fields, ok := known.Load(t); ok {
		return fields.([]Field)
	}
	var fields []Field
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(cmp.Or(f.Tag.Get("name"), f.Tag.Get("json")), ",")
		if !f.IsExported() || name == "" || name == "-" {
			continue
		}
		at := len(fields)
		if before := f.Tag.Get("before"); before != "" {
			at = slices.IndexFunc(fields, func(f Field) bool { return f.Name == before })
		}
		fields = slices.Insert(fields, at, newField(&f, name))
	}
	known.Store(t, fields)
	return fields
}

func newField(f *reflect.StructField, name string) Field {
	out := Field{Name: name, Index: f.Index, Type: f.Type, Tag: f.Tag, OneOf: strings.Fields(f.Tag.Get("oneof"))}
	for out.Type.Kind() == reflect.Pointer || out.Type.Kind() == reflect.Slice {
		out.isList = out.isList || out.Type.Kind() == reflect.Slice
		out.Type = out.Type.Elem()
	}
	if len(out.OneOf) > 0 && f.Tag.Get("required") == "" && f.Tag.Get("none") == "" {
		out.Default = parse(out.Type, out.OneOf[0])
	}
	for _, tag := range []struct {
		name  string
		value *reflect.Value
	}{{"default", &out.Default}, {"min", &out.min}, {"max", &out.max}} {
		if text, ok := f.Tag.Lookup(tag.name); ok {
			*tag.value = parse(out.Type, text)
		}
	}
	out.maxEntries, _ = strconv.Atoi(f.Tag.Get("most"))
	out.check = f.Tag.Get("check")
	out.isOptional = isOptional(&out)
	return out
}

// parse reads a value in the form that records have. It panics for a tag that cannot be meant.
func parse(t reflect.Type, text string) reflect.Value {
	v := reflect.New(t)
	if d, err := time.ParseDuration(text); err == nil && t == durationType {
		v.Elem().SetInt(int64(d))
		return v.Elem()
	}
	if json.Unmarshal([]byte(text), v.Interface()) != nil {
		if err := json.Unmarshal([]byte(strconv.Quote(text)), v.Interface()); err != nil {
			panic("schema: " + text + " is not a valid " + t.String())
		}
	}
	return v.Elem()
}

// HasTrait reports whether the field's traits tag has a word.
func (f *Field) HasTrait(trait string) bool {
	return slices.Contains(strings.Fields(f.Tag.Get("traits")), trait)
}

// WithTrait returns the fields of T that have a trait.
func WithTrait[T any](trait string) []Field {
	return slices.DeleteFunc(slices.Clone(Of(reflect.TypeFor[T]())), func(f Field) bool { return !f.HasTrait(trait) })
}

// In returns the field of the struct that record points to.
func (f *Field) In(record any) reflect.Value {
	return reflect.ValueOf(record).Elem().FieldByIndex(f.Index)
}

// MaxEntries returns how many entries a list or a map may have.
func (f *Field) MaxEntries() int { return cmp.Or(f.maxEntries, maxEntries) }

// WithDefaults returns a struct with the default in each field that is zero and has one. Structs within it stay as they are.
func WithDefaults[T any](v T) T {
	fill(reflect.ValueOf(&v).Elem())
	return v
}

func fill(v reflect.Value) {
	fields := Of(v.Type())
	for i := range fields {
		f := &fields[i]
		if !f.Default.IsValid() {
			continue
		}
		switch at := v.FieldByIndex(f.Index); {
		case !at.IsZero():
		case at.Kind() == reflect.Pointer:
			at.Set(reflect.New(f.Type))
			at.Elem().Set(f.Default)
		case at.Kind() == reflect.Slice:
			at.Set(reflect.Append(at, f.Default))
		default:
			at.Set(f.Default)
		}
	}
}

// Fold returns a text in the form in which it is kept.
func (f *Field) Fold(text string) string {
	if alias, stored, ok := strings.Cut(f.Tag.Get("alias"), "="); ok && text == alias {
		return stored
	}
	switch f.Tag.Get("fold") {
	case "lower":
		return strings.ToLower(text)
	case "idn":
		return idn.ToASCII(text)
	case "host":
		return idn.ToASCII(strings.ToLower(text))
	}
	return text
}

// Unset says what it means that the field is not set, or nothing if there is nothing to say.
func (f *Field) Unset() string {
	if none, ok := f.Tag.Lookup("none"); ok {
		return none
	}
	if f.Default.IsValid() {
		return fmt.Sprint(f.Default.Interface())
	}
	if f.Type.Kind() == reflect.String || f.Type.Kind() == reflect.Struct {
		return ""
	}
	return fmt.Sprint(reflect.Zero(f.Type).Interface())
}

// IsList reports whether the field is a slice, or a pointer to one, as in a struct that must stay comparable.
func (f *Field) IsList() bool { return f.isList }

// IsStruct says that the field has, or its entries have, fields of their own.
func (f *Field) IsStruct() bool {
	return f.Type.Kind() == reflect.Struct && !isText(reflect.Zero(f.Type))
}

// Begin sets the fields of a struct whose zero is a value like others to their defaults: amounts, for which no pointer says that they
// are not set.
func Begin(v reflect.Value) {
	fields := Of(v.Type())
	for i := range fields {
		if f := &fields[i]; f.Default.IsValid() && v.FieldByIndex(f.Index).Kind() == reflect.Struct {
			v.FieldByIndex(f.Index).Set(f.Default)
		}
	}
}

// OneOf returns the words that a field of T may be, the default first.
func OneOf[T any](name string) []string { return fieldOf[T](name).OneOf }

// Declared returns the value, of type V, that a tag of a field of T has: Declared[inventory.PoolSpec, int]("max", "max").
func Declared[T, V any](name, tag string) V {
	return parse(reflect.TypeFor[V](), fieldOf[T](name).Tag.Get(tag)).Interface().(V)
}

func fieldOf[T any](name string) *Field {
	fields := Of(reflect.TypeFor[T]())
	return &fields[slices.IndexFunc(fields, func(f Field) bool { return f.Name == name })]
}
