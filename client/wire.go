package client

import (
	"context"
	"errors"
	"sync"
	"unicode/utf8"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// wire refuses what cannot be sent, and tells answers of another version, which this one cannot read, from lost connections: to
// gRPC, all of them are internal errors.
type wire struct {
	encoding.CodecV2
	unread sync.Map // messages that could not be read
}

func newWire() *wire { return &wire{CodecV2: encoding.GetCodecV2("proto")} }

func (w *wire) options() []grpc.DialOption {
	return []grpc.DialOption{
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(w)), grpc.WithUnaryInterceptor(w.call), grpc.WithStreamInterceptor(w.open),
	}
}

// Unmarshal implements encoding.CodecV2. The interceptors ask for its errors.
func (w *wire) Unmarshal(data mem.BufferSlice, v any) error {
	if err := w.CodecV2.Unmarshal(data, v); err != nil {
		w.unread.Store(v, true)
	}
	return nil
}

// read says whether an answer that has come could be read.
func (w *wire) read(answer any) error {
	if _, isUnread := w.unread.LoadAndDelete(answer); isUnread {
		return errUnread
	}
	return nil
}

// errUnread says that an answer is in a form that this version does not know. The request may have been carried out.
var errUnread = status.Error(codes.Unimplemented, "cannot decode the response")

// explainVersion returns why a command fails, and what a user can do, when this program and a node do not understand each other.
func explainVersion(err error) (fix []string, why *status.Status) {
	if unknown, ok := errors.AsType[*unknownFieldError](err); ok {
		return []string{"upgrade the node's agent, or connect to a newer node with --server"},
			status.Newf(codes.Unimplemented, "this node runs an older version that does not support %s; nothing was changed", unknown.field)
	}
	if errors.Is(err, errUnread) {
		return []string{"use the same doproxy version as that node, or upgrade its agent"}, status.New(codes.Unimplemented,
			"this node runs a different version and its response cannot be decoded: the request may have succeeded")
	}
	return []string{"check the versions with `doproxy version`, then upgrade the agent or connect to a newer node with --server"},
		status.New(codes.Unimplemented, "this node runs an older version that does not support this request")
}

func (w *wire) call(ctx context.Context, method string, request, answer any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker,
	options ...grpc.CallOption,
) error {
	request, err := newSender(ctx, cc, method).prepare(request)
	if err != nil {
		return err
	}
	if err := withinQuota(ctx, func() error { return invoke(ctx, method, request, answer, cc, options...) }); err != nil {
		return err
	}
	return w.read(answer)
}

func (w *wire) open(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer,
	options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, cc, method, options...)
	if err != nil {
		return nil, err
	}
	return &wireStream{stream, w, newSender(ctx, cc, method)}, nil
}

type wireStream struct {
	grpc.ClientStream
	wire   *wire
	sender *sender
}

// SendMsg implements grpc.ClientStream.
func (s *wireStream) SendMsg(request any) error {
	request, err := s.sender.prepare(request)
	if err != nil {
		return err
	}
	return s.ClientStream.SendMsg(request)
}

// RecvMsg implements grpc.ClientStream.
func (s *wireStream) RecvMsg(answer any) error {
	if err := s.ClientStream.RecvMsg(answer); err != nil {
		return err
	}
	return s.wire.read(answer)
}

// checkText refuses a request with text that is not UTF-8, which gRPC cannot send.
func checkText(request any) error {
	m, isMessage := request.(proto.Message)
	if !isMessage {
		return nil
	}
	field, text := notUTF8(m.ProtoReflect())
	if field == "" {
		return nil
	}
	f := invalid("%s: %q is not UTF-8 text", field, text)
	f.Advice = []string{"use UTF-8: `locale` shows the terminal's encoding, and `iconv -t UTF-8` converts a file"}
	return f
}

// notUTF8 finds a text that is not UTF-8, and the field that has it; empty if all are.
func notUTF8(m protoreflect.Message) (field, text string) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		check := func(v protoreflect.Value) bool {
			switch one := v.Interface().(type) {
			case string:
				if !utf8.ValidString(one) {
					field, text = string(f.Name()), one
				}
			case protoreflect.Message:
				field, text = notUTF8(one)
			}
			return field == ""
		}
		switch {
		case f.IsList():
			for i := 0; i < v.List().Len() && check(v.List().Get(i)); i++ {
			}
		case f.IsMap():
			v.Map().Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
				return check(key.Value()) && check(value)
			})
		default:
			check(v)
		}
		return field == ""
	})
	return field, text
}
