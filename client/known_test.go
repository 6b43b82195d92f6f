package client

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestWhatANodeDoesNotKnow: an older node would leave out a field that it does not know, and do something else than was asked.
func TestWhatANodeDoesNotKnow(t *testing.T) {
	known := knownFields{}
	for _, of := range []protoreflect.ProtoMessage{&doproxyv1.PauseRequest{}, &doproxyv1.Pool{}, &doproxyv1.ApplyRequest{}} {
		file := protodesc.ToFileDescriptorProto(of.ProtoReflect().Descriptor().ParentFile())
		for _, m := range file.GetMessageType() {
			m.Field = slices.DeleteFunc(m.Field, func(f *descriptorpb.FieldDescriptorProto) bool {
				newer := []string{"PauseRequest.pool", "Backend.tls", "ApplyRequest.image", "ApplyRequest.image_from"}
				return slices.Contains(newer, m.GetName()+"."+f.GetName())
			})
		}
		known.add(protoreflect.FullName(file.GetPackage()), file.GetMessageType())
	}
	for want, request := range map[string]protoreflect.ProtoMessage{
		"":            &doproxyv1.PauseRequest{Reason: "x"},
		"pool":        &doproxyv1.PauseRequest{Pool: "pools/web"},
		"image":       &doproxyv1.ApplyRequest{Image: "shop:v2"},
		"image_from":  &doproxyv1.ApplyRequest{ImageFrom: "pools/staging"},
		"backend.tls": &doproxyv1.Pool{Backend: &doproxyv1.Backend{Tls: &doproxyv1.BackendTls{}}},
	} {
		if got := known.lacking(request.ProtoReflect()); got != want {
			t.Errorf("%v: the node lacks %q, want %q", request, got, want)
		}
	}
}
