package gateway

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/server/internal/patch"
)

// completeMask finishes the mask of an update, whose body may be nil. If the caller wrote none, the mask lists the body's fields, for
// the audit log and other services. Package patch tells the two apart.
func (c *call) completeMask(request protoreflect.Message, body json.RawMessage) error {
	fields := request.Descriptor().Fields()
	maskField := fields.ByName("update_mask")
	resourceField := fields.ByName(protoreflect.Name(c.field))
	if maskField == nil || resourceField == nil {
		return nil
	}
	resource := request.Get(resourceField).Message()

	written, _ := request.Get(maskField).Message().Interface().(*fieldmaskpb.FieldMask)
	if strings.Join(written.GetPaths(), "") != "" {
		written.Paths = lists.Map(written.GetPaths(), func(path string) string { return withProtoNames(resource.Descriptor(), path) })
		return nil
	}

	derived, err := runtime.FieldMaskFromRequestBody(bytes.NewReader(body), resource.Interface())
	if err != nil {
		return notJSON(err)
	}
	request.Set(maskField, protoreflect.ValueOfMessage(derived.ProtoReflect()))
	c.patch = patch.Describe(body, resource)
	return nil
}

// withProtoNames turns backend.healthPath, as JSON spells a mask, into backend.health_path. It leaves an unknown path to the method.
func withProtoNames(m protoreflect.MessageDescriptor, path string) string {
	fields := findField(m, path)
	if fields == nil {
		return path
	}
	return strings.Join(lists.Map(fields, protoreflect.FieldDescriptor.TextName), ".")
}
