package api

import (
	"cmp"
	"encoding"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"time"

	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

// apiNames are the fields that have another name in the API than in records and files.
var apiNames = map[string]protoreflect.Name{"maxconn": "max_connections", "cost_hourly": "cost_hourly_micros"}

// shownNames are those of records that nobody writes into a file: the API only shows them.
var shownNames = map[string]protoreflect.Name{
	"Analysis.since": "start_time",

	"Assignment.droplet":  "droplet_id",
	"Assignment.from":     "previous_node",
	"Assignment.since":    "assign_time",
	"Assignment.verified": "verify_time",
	"Assignment.want":     "requested_node",

	"DNSRecord.since": "create_time",

	"Generation.completed": "complete_time",
	"Generation.created":   "create_time",
	"Generation.ended":     "end_time",

	"Node.applied":       "applied_revision",
	"Node.droplet":       "droplet_id",
	"Node.haproxy_since": "haproxy_start_time",
	"Node.http":          "addresses",
	"Node.started":       "start_time",

	"Pause.since": "start_time",

	"Rollout.paused":     "pause",
	"Rollout.progressed": "progress_time",
	"Rollout.since":      "phase_time",
	"Rollout.stable":     "stable_generation",
	"Rollout.started":    "start_time",
	"RolloutPause.since": "start_time",

	"ScalingDecision.next":    "next_droplet",
	"ScalingDecision.peak_at": "peak_time",

	"SizeOverride.until": "expire_time",

	"StagedBackend.applied":  "apply_time",
	"StagedBackend.reverted": "revert_time",

	"Usage.api_minute": "api_calls_last_minute",
	"Usage.api_reset":  "api_reset_time",
}

// fieldPair is a field of one of inventory's types, and that of the message which stands for it.
type fieldPair struct {
	*schema.Field
	message protoreflect.FieldDescriptor
	// toMessage returns one value in the form of the API. It is not valid for a time that is not set.
	toMessage func(reflect.Value) protoreflect.Value
}

type typePair struct {
	record  reflect.Type
	message protoreflect.FullName
}

var knownPairs sync.Map // []fieldPair by typePair

// pairsOf returns the fields of a type that the message has too.
func pairsOf(t reflect.Type, m protoreflect.MessageDescriptor) []fieldPair {
	key := typePair{t, m.FullName()}
	if pairs, ok := knownPairs.Load(key); ok {
		return pairs.([]fieldPair)
	}
	var pairs []fieldPair
	fields := schema.Of(t)
	for i := range fields {
		name := fields[i].Name
		other := cmp.Or(shownNames[t.Name()+"."+name], apiNames[name], protoreflect.Name(name))
		if f := m.Fields().ByName(other); f != nil {
			pairs = append(pairs, fieldPair{&fields[i], f, valueWriter(fields[i].Type, f)})
		}
	}
	knownPairs.Store(key, pairs)
	return pairs
}

// read sets a record to what a message has. The violations are values that the record cannot hold, which it lacks then.
func read(m proto.Message, record any) []inventory.Violation {
	r := &reader{}
	r.message("", m.ProtoReflect(), reflect.ValueOf(record).Elem())
	return r.found
}

type reader struct{ found []inventory.Violation }

func (r *reader) message(path string, m protoreflect.Message, v reflect.Value) {
	if path != "" {
		path += "."
	}
	schema.Begin(v)
	for _, p := range pairsOf(v.Type(), m.Descriptor()) {
		if m.Has(p.message) {
			r.field(path+p.Name, &p, m.Get(p.message), v.FieldByIndex(p.Index))
		}
	}
}

func (r *reader) field(path string, p *fieldPair, from protoreflect.Value, into reflect.Value) {
	switch {
	case p.message.IsMap():
		all := map[string]string{}
		from.Map().Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
			all[key.String()] = value.String()
			return true
		})
		into.Set(reflect.ValueOf(all))
	case p.message.IsList() && into.Kind() == reflect.Pointer:
		into.Set(reflect.New(into.Type().Elem()))
		r.field(path, p, from, into.Elem())
	case p.message.IsList():
		r.list(path, p, from.List(), into)
	case into.Kind() == reflect.Pointer:
		value := reflect.New(p.Type)
		if r.value(path, p, from, value.Elem()) {
			into.Set(value)
		}
	default:
		r.value(path, p, from, into)
	}
}

// list reads the entries that the record can hold. Of a list that is too long, it reports only the first entry that it cannot.
func (r *reader) list(path string, p *fieldPair, from protoreflect.List, into reflect.Value) {
	before := len(r.found)
	for i := range from.Len() {
		if name, isText := from.Get(i).Interface().(string); isText && schema.AppendExpanded(into, name) {
			continue
		}
		item := reflect.New(p.Type).Elem()
		if r.value(fmt.Sprintf("%s[%d]", path, i), p, from.Get(i), item) {
			into.Set(reflect.Append(into, item))
		}
	}

	if from.Len() > p.MaxEntries() && len(r.found) > before {
		r.found = r.found[:before+1]
	}
}

// value is false if the record cannot hold the value.
func (r *reader) value(path string, p *fieldPair, from protoreflect.Value, into reflect.Value) bool {
	text, isText := reflect.TypeAssert[encoding.TextUnmarshaler](into.Addr())
	switch {
	case isDuration(p.message):
		d := from.Message().Interface().(*durationpb.Duration).AsDuration() // saturates where the message is out of its range
		if into.Kind() != reflect.Int {
			into.SetInt(int64(d))
		} else if into.SetInt(int64(d / time.Second)); d%time.Second != 0 {
			return r.refuse(path, d, "must be whole seconds")
		}
	case p.message.Message() != nil:
		r.message(path, from.Message(), into)
	case p.message.Enum() != nil:
		word, isKnown := wordOf(p.message.Enum(), from.Enum())
		if into.SetString(word); !isKnown {
			return r.refuse(path, from.Enum(), p.Want())
		}
	case isText:
		if err := text.UnmarshalText([]byte(from.String())); err != nil {
			return r.refuse(path, from.String(), inventory.Checks.Text(p.Field, from.String()))
		}
	case into.CanInt():
		into.SetInt(from.Int())
	case into.CanUint():
		if into.OverflowUint(from.Uint()) {
			return r.refuse(path, from.Uint(), p.Want())
		}
		into.SetUint(from.Uint())
	case into.Kind() == reflect.String:
		into.SetString(p.Fold(from.String()))
	default:
		into.Set(reflect.ValueOf(from.Interface()))
	}
	return true
}

func (r *reader) refuse(path string, value any, fix string) bool {
	r.found = append(r.found, inventory.Violation{Field: path, Value: value, Fix: fix})
	return false
}

func isDuration(f protoreflect.FieldDescriptor) bool {
	return f.Message() != nil && f.Message().FullName() == "google.protobuf.Duration"
}

// write sets a message to what a record has. Fields that are zero, and so stand for their default, are left out.
func write(record any, m proto.Message) {
	writeMessage(reflect.Indirect(reflect.ValueOf(record)), m.ProtoReflect())
}

// shown returns the message that shows a record; nil for none. It takes some microseconds, so that droplets, which a cluster may have
// in thousands, are converted without it.
func shown[M any, P interface {
	*M
	proto.Message
}, R any](record *R) P {
	if record == nil {
		return nil
	}
	m := P(new(M))
	write(record, m)
	return m
}

func writeMessage(v reflect.Value, m protoreflect.Message) {
	for _, p := range pairsOf(v.Type(), m.Descriptor()) {
		from := v.FieldByIndex(p.Index)
		switch {
		case p.message.IsMap():
			for key, value := range from.Interface().(map[string]string) {
				m.Mutable(p.message).Map().Set(protoreflect.ValueOfString(key).MapKey(), protoreflect.ValueOfString(value))
			}
			continue
		case p.message.IsList():
			writeList(reflect.Indirect(from), &p, m)
			continue
		case from.Kind() == reflect.Pointer && !from.IsNil():
			from = from.Elem()
		case from.Kind() != reflect.Struct && from.IsZero():
			continue
		}
		if value := p.toMessage(from); value.IsValid() {
			m.Set(p.message, value)
		}
	}
}

// writeList appends the entries of a list to a message's field. The list is not valid if a nil pointer stands for it.
func writeList(list reflect.Value, p *fieldPair, m protoreflect.Message) {
	if !list.IsValid() {
		return
	}
	for i := range list.Len() {
		m.Mutable(p.message).List().Append(p.toMessage(list.Index(i)))
	}
}

var (
	timeType      = reflect.TypeFor[time.Time]()
	textMarshaler = reflect.TypeFor[encoding.TextMarshaler]()
)

// valueWriter returns what makes values of a type those of a message's field.
func valueWriter(t reflect.Type, f protoreflect.FieldDescriptor) func(reflect.Value) protoreflect.Value {
	switch {
	case isDuration(f):
		unit := time.Nanosecond
		if t.Kind() == reflect.Int {
			unit = time.Second
		}
		return func(v reflect.Value) protoreflect.Value {
			return protoreflect.ValueOfMessage(durationpb.New(time.Duration(v.Int()) * unit).ProtoReflect())
		}
	case t == timeType:
		return func(v reflect.Value) protoreflect.Value {
			at := v.Interface().(time.Time)
			if at.IsZero() {
				return protoreflect.Value{}
			}
			return protoreflect.ValueOfMessage(timestamppb.New(at).ProtoReflect())
		}
	case f.Message() != nil:
		return func(v reflect.Value) protoreflect.Value {
			kind, err := protoregistry.GlobalTypes.FindMessageByName(f.Message().FullName())
			if err != nil {
				panic(err) // of a type that this program has
			}
			m := kind.New()
			writeMessage(v, m)
			return protoreflect.ValueOfMessage(m)
		}
	case f.Enum() != nil:
		return func(v reflect.Value) protoreflect.Value {
			return protoreflect.ValueOfEnum(numberOf(f.Enum(), v.String()))
		}
	case t.Implements(textMarshaler) && f.Kind() == protoreflect.StringKind:
		return func(v reflect.Value) protoreflect.Value {
			out, _ := v.Interface().(encoding.TextMarshaler).MarshalText() // of an address or an amount, which always has one
			return protoreflect.ValueOfString(string(out))
		}
	}
	switch f.Kind() {
	case protoreflect.Int32Kind:
		return func(v reflect.Value) protoreflect.Value { return protoreflect.ValueOfInt32(int32(v.Int())) }
	case protoreflect.Uint32Kind:
		return func(v reflect.Value) protoreflect.Value { return protoreflect.ValueOfUint32(uint32(v.Uint())) }
	case protoreflect.Int64Kind:
		return func(v reflect.Value) protoreflect.Value { return protoreflect.ValueOfInt64(v.Int()) }
	case protoreflect.StringKind:
		collection := collections[referenceOf(f)]
		return func(v reflect.Value) protoreflect.Value {
			return protoreflect.ValueOfString(resourceName(collection, v.String()))
		}
	}
	return func(v reflect.Value) protoreflect.Value { return protoreflect.ValueOf(v.Interface()) }
}

// collections are where resources are that other messages refer to, if nothing but their own name tells them apart.
var collections = map[string]string{ErrorDomain + "/Pool": "pools/", ErrorDomain + "/Node": "nodes/"}

// referenceOf returns the type of the resource that a field names; empty for a field that names none.
func referenceOf(f protoreflect.FieldDescriptor) string {
	reference, _ := proto.GetExtension(f.Options(), annotations.E_ResourceReference).(*annotations.ResourceReference)
	return reference.GetType()
}

// wordOf returns the word of records for a value of an enum: out-only for AUTOSCALING_MODE_OUT_ONLY, and empty for the one that
// means no value.
func wordOf(enum protoreflect.EnumDescriptor, number protoreflect.EnumNumber) (word string, isKnown bool) {
	value := enum.Values().ByNumber(number)
	if value == nil || number == 0 {
		return "", value != nil
	}
	return strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(string(value.Name()), enumPrefix(enum))), "_", "-"), true
}

func numberOf(enum protoreflect.EnumDescriptor, word string) protoreflect.EnumNumber {
	name := enumPrefix(enum) + strings.ToUpper(strings.ReplaceAll(word, "-", "_"))
	if value := enum.Values().ByName(protoreflect.Name(name)); value != nil {
		return value.Number()
	}
	return 0
}

// enumPrefix is what the names of an enum's values begin with, by the API's rules: that of the value which means none.
func enumPrefix(enum protoreflect.EnumDescriptor) string {
	return strings.TrimSuffix(string(enum.Values().ByNumber(0).Name()), "UNSPECIFIED")
}
