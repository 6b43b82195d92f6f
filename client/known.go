package client

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	reflectionpb "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// knownWithin is how long a node may take to say what it knows.
const knownWithin = 2 * time.Second

// unknownFieldError says that a node's version lacks a field of a request.
type unknownFieldError struct{ field string }

func (e *unknownFieldError) Error() string { return "the node does not support " + e.field }

// GRPCStatus gives the error the code of a method that a node does not know.
func (e *unknownFieldError) GRPCStatus() *status.Status {
	return status.New(codes.Unimplemented, e.Error())
}

// sender prepares the requests of one call for the node that gets them.
type sender struct {
	ctx    context.Context
	cc     *grpc.ClientConn
	method string

	hasBegun  bool
	known     knownFields
	requestID string // for requests without one; empty if they get none
}

func newSender(ctx context.Context, cc *grpc.ClientConn, method string) *sender {
	return &sender{ctx: ctx, cc: cc, method: method}
}

// prepare returns the request to send. It refuses a change that has something set which the node does not know. An older one would leave
// that out without a word: the pause of a pool would become one of everything. What cannot be found out is no reason to refuse.
func (s *sender) prepare(request any) (any, error) {
	if err := checkText(request); err != nil {
		return nil, err
	}
	m, isMessage := request.(proto.Message)
	if !isMessage || !Changes(s.method, nil) {
		return request, nil
	}

	if !s.hasBegun {
		s.begin(m)
		s.hasBegun = true
	}
	m = withID(m, s.requestID)
	if field := s.known.lacking(m.ProtoReflect()); field != "" {
		return nil, &unknownFieldError{field}
	}
	return m, nil
}

// begin asks the node what it knows, once however many requests a stream has, and chooses the call's request ID.
func (s *sender) begin(first proto.Message) {
	s.known = fieldsOf(s.ctx, s.cc, first.ProtoReflect().Descriptor().FullName())
	if idField(first) != nil && Changes(s.method, first) {
		s.requestID = cmp.Or(idOf(first), invocationOf(s.ctx).nextID())
	}
}

// knownFields are the fields that a node knows, by message.
type knownFields map[protoreflect.FullName]map[int32]bool

// fieldsOf asks a node for the definition of a message, and of all that it may hold; nil if it does not say.
func fieldsOf(ctx context.Context, cc *grpc.ClientConn, message protoreflect.FullName) knownFields {
	ctx, cancel := context.WithTimeout(ctx, knownWithin)
	defer cancel()
	var answer *reflectionpb.ServerReflectionResponse
	err := withinQuota(ctx, func() error {
		stream, err := reflectionpb.NewServerReflectionClient(cc).ServerReflectionInfo(ctx)
		if err != nil {
			return err
		}
		_ = stream.Send(&reflectionpb.ServerReflectionRequest{
			MessageRequest: &reflectionpb.ServerReflectionRequest_FileContainingSymbol{FileContainingSymbol: string(message)},
		})
		answer, err = stream.Recv()
		return err
	})
	if err != nil || answer.GetFileDescriptorResponse() == nil {
		return nil
	}
	known := knownFields{}
	for _, data := range answer.GetFileDescriptorResponse().GetFileDescriptorProto() {
		var file descriptorpb.FileDescriptorProto
		if proto.Unmarshal(data, &file) == nil {
			known.add(protoreflect.FullName(file.GetPackage()), file.GetMessageType())
		}
	}
	return known
}

func (k knownFields) add(parent protoreflect.FullName, messages []*descriptorpb.DescriptorProto) {
	for _, m := range messages {
		name := parent.Append(protoreflect.Name(m.GetName()))
		k[name] = map[int32]bool{}
		for _, f := range m.GetField() {
			k[name][f.GetNumber()] = true
		}
		k.add(name, m.GetNestedType())
	}
}

// lacking returns the first field that is set and not known, such as backend.tls; empty if there is none. Of a message whose
// definition did not come, nothing is lacking.
func (k knownFields) lacking(m protoreflect.Message) (field string) {
	fields, isKnown := k[m.Descriptor().FullName()]
	if !isKnown {
		return ""
	}
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		if !fields[int32(f.Number())] {
			field = string(f.Name())
			return false
		}
		eachMessage(f, v, func(part protoreflect.Message) bool {
			if inner := k.lacking(part); inner != "" {
				field = string(f.Name()) + "." + inner
			}
			return field == ""
		})
		return field == ""
	})
	return field
}

// eachMessage calls yield for each message that a field holds, until that returns false.
func eachMessage(f protoreflect.FieldDescriptor, v protoreflect.Value, yield func(protoreflect.Message) bool) {
	switch {
	case f.IsMap():
		if f.MapValue().Message() != nil {
			v.Map().Range(func(_ protoreflect.MapKey, value protoreflect.Value) bool { return yield(value.Message()) })
		}
	case f.Message() == nil:
	case f.IsList():
		for i := range v.List().Len() {
			if !yield(v.List().Get(i).Message()) {
				return
			}
		}
	default:
		yield(v.Message())
	}
}
