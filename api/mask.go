package api

import (
	"slices"
	"strings"

	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
)

// Merge sets the fields of into that a mask selects to what from has, as AIP-134 defines
// it: "*" selects all, no mask those that from has. Output-only fields stay. The messages
// are of one type. field names the mask in errors.
func Merge(into, from proto.Message, mask *fieldmaskpb.FieldMask, field string) error {
	paths := mask.GetPaths()
	switch {
	case len(paths) == 0:
		mergePopulated(into.ProtoReflect(), from.ProtoReflect())
		return nil
	case slices.Equal(paths, []string{"*"}):
		fields := from.ProtoReflect().Descriptor().Fields()
		for i := range fields.Len() {
			setField(into.ProtoReflect(), from.ProtoReflect(), fields.Get(i))
		}
		return nil
	}
	var v Violations
	for _, path := range paths {
		v.Check(mergePath(into.ProtoReflect(), from.ProtoReflect(), path), field, path,
			`must be the path of a field, such as desired or template.size, or "*" alone`)
	}
	return v.Err()
}

// mergePath sets one field, and is false if there is none at the path.
func mergePath(into, from protoreflect.Message, path string) bool {
	name, rest, isNested := strings.Cut(path, ".")
	f := from.Descriptor().Fields().ByName(protoreflect.Name(name))
	switch {
	case f == nil:
		return false
	case !isNested:
		setField(into, from, f)
		return true
	case IsOutputOnly(f):
		return true
	case !isMessage(f):
		return false
	}
	return mergePath(into.Mutable(f).Message(), from.Get(f).Message(), rest)
}

// mergePopulated sets the fields that from has, one by one below each message.
func mergePopulated(into, from protoreflect.Message) {
	from.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		if isMessage(f) && !IsOutputOnly(f) && strings.HasPrefix(string(f.Message().FullName()), "doproxy.") {
			mergePopulated(into.Mutable(f).Message(), v.Message())
		} else {
			setField(into, from, f)
		}
		return true
	})
}

func setField(into, from protoreflect.Message, f protoreflect.FieldDescriptor) {
	switch {
	case IsOutputOnly(f):
	case from.Has(f):
		into.Set(f, from.Get(f))
	default:
		into.Clear(f)
	}
}

func isMessage(f protoreflect.FieldDescriptor) bool {
	return f.Message() != nil && !f.IsList() && !f.IsMap()
}

// IsOutputOnly reports whether only the server sets a field.
func IsOutputOnly(f protoreflect.FieldDescriptor) bool {
	behaviors, _ := proto.GetExtension(f.Options(), annotations.E_FieldBehavior).([]annotations.FieldBehavior)
	return slices.Contains(behaviors, annotations.FieldBehavior_OUTPUT_ONLY)
}
