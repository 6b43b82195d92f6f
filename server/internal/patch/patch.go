// Package patch gives an update the same meaning in JSON as in gRPC. A mask that the caller wrote replaces the fields that it lists.
// Without one, an update changes the fields that it sends. JSON can also send a zero value, which a protobuf message cannot tell from
// an omitted field, so the gateway passes those on in the call's context.
package patch

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/safeguard"
)

// Body describes the JSON of an update whose caller wrote no mask. It is zero for every other call.
type Body struct {
	isUnmasked bool
	// Zeros has the sorted paths of the fields that were sent as zero or null, such as min or template.variants.1.weight.
	Zeros []string
}

type bodyKey struct{}

// NewContext returns the context of a call whose Body is filled in when its request is read.
func NewContext(ctx context.Context, b *Body) context.Context {
	return context.WithValue(ctx, bodyKey{}, b)
}

// FromContext returns the Body of a call.
func FromContext(ctx context.Context) Body {
	if b, ok := ctx.Value(bodyKey{}).(*Body); ok {
		return *b
	}
	return Body{}
}

// Describe returns the Body of an update without a mask. resource was decoded from text.
func Describe(text json.RawMessage, resource protoreflect.Message) Body {
	zeros := findZeros("", text, resource)
	slices.Sort(zeros)
	return Body{isUnmasked: true, Zeros: zeros}
}

func findZeros(prefix string, text json.RawMessage, m protoreflect.Message) (paths []string) {
	var members map[string]json.RawMessage
	if json.Unmarshal(text, &members) != nil { // a duration or a time
		return nil
	}
	for name, value := range members {
		field := m.Descriptor().Fields().ByJSONName(name)
		if field == nil {
			field = m.Descriptor().Fields().ByTextName(name)
		}
		if field != nil {
			paths = append(paths, findFieldZeros(prefix+string(field.Name()), value, m, field)...)
		}
	}
	return paths
}

func findFieldZeros(path string, text json.RawMessage, m protoreflect.Message, field protoreflect.FieldDescriptor) (paths []string) {
	switch {
	case !m.Has(field):
		return []string{path}
	case field.Message() == nil, field.IsMap():
		return nil
	case !field.IsList():
		return findZeros(path+".", text, m.Get(field).Message())
	}

	var elements []json.RawMessage
	_ = json.Unmarshal(text, &elements) // the list was decoded from it
	for i, element := range elements {
		paths = append(paths, findZeros(path+"."+strconv.Itoa(i)+".", element, m.Get(field).List().Get(i).Message())...)
	}
	return paths
}

// WrittenMask returns a request's mask, or nil if the gateway derived it from the body.
func (b Body) WrittenMask(mask *fieldmaskpb.FieldMask) *fieldmaskpb.FieldMask {
	if b.isUnmasked {
		return nil
	}
	return mask
}

// Named returns the removals of safeguards that an update names: all, or those of the fields in its mask and its zeros. pool is empty
// for the settings.
func (b Body) Named(pool string, mask *fieldmaskpb.FieldMask, all bool) safeguard.Named {
	written := lists.Map(slices.Concat(mask.GetPaths(), b.Zeros), api.FilePath)
	return safeguard.Named{All: all, Written: map[string][]string{pool: written}}
}

// Content returns what a retry must repeat besides the request's message.
func (b Body) Content() proto.Message { return &fieldmaskpb.FieldMask{Paths: b.Zeros} }

// ClearZeros clears the fields that were sent as zero, in a resource into which the update has been merged.
func (b Body) ClearZeros(merged proto.Message) {
	for _, path := range b.Zeros {
		clearPath(merged.ProtoReflect(), strings.Split(path, "."))
	}
}

func clearPath(m protoreflect.Message, path []string) {
	field := m.Descriptor().Fields().ByTextName(path[0])
	switch {
	case len(path) == 1:
		m.Clear(field)
	case !m.Has(field): // it is output-only, and was not merged
	case field.IsList():
		list := m.Get(field).List()
		if i, _ := strconv.Atoi(path[1]); i < list.Len() {
			clearPath(list.Get(i).Message(), path[2:])
		}
	default:
		clearPath(m.Get(field).Message(), path[1:])
	}
}
