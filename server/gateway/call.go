package gateway

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/stats"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/doproxy/doproxy/server/internal/patch"
)

// call is a request to a method. It is the grpc.ServerStream of a method that has one: each message it sends is a line.
type call struct {
	gateway    *Gateway
	method     string // "/doproxy.v1.PoolService/ScalePool"
	definition protoreflect.MethodDescriptor
	field      string            // of the request that is the body; "*" or empty for the whole request
	path       map[string]string // fields of the request that are in the path
	w          http.ResponseWriter
	r          *http.Request
	ctx        context.Context
	body       body
	patch      patch.Body
	isRead     bool // of a request that is one message
	hasBegun   bool // its answer
	status     int  // of HTTP, where an error has another than its code

	isConditional bool       // a header has set the request's etag
	streamType    string     // the Content-Type of lines; empty for jsonType, which released versions send
	collector     *collector // nil unless a stream is sent as one object
}

// answer makes a call with one request and one answer.
func (c *call) answer(handle grpc.MethodHandler, implementation any) error {
	answer, err := handle(implementation, c.ctx, c.RecvMsg, c.gateway.Unary)
	if err != nil {
		return err
	}
	if err := c.writeETag(answer.(proto.Message)); err != nil {
		return err
	}
	return writeMessage(c.w, http.StatusOK, answer.(proto.Message))
}

// Context implements grpc.ServerStream.
func (c *call) Context() context.Context { return c.ctx }

// SetHeader implements grpc.ServerStream.
func (c *call) SetHeader(md metadata.MD) error {
	for name, values := range md {
		c.w.Header()[http.CanonicalHeaderKey(name)] = values
	}
	return nil
}

// SendHeader implements grpc.ServerStream: headers are sent with the first answer.
func (c *call) SendHeader(md metadata.MD) error { return c.SetHeader(md) }

// SetTrailer implements grpc.ServerStream: there are none.
func (c *call) SetTrailer(metadata.MD) {}

// RecvMsg implements grpc.ServerStream.
func (c *call) RecvMsg(m any) error {
	if err := c.read(m.(proto.Message)); err != nil {
		return err
	}
	c.gateway.Stats.HandleRPC(c.ctx, &stats.InPayload{Payload: m})
	return nil
}

// SendMsg implements grpc.ServerStream.
func (c *call) SendMsg(m any) error {
	if c.collector != nil {
		return c.collector.add(m.(proto.Message))
	}
	return c.writeLine("result", m.(proto.Message))
}

// writeLine sends an object with one member.
func (c *call) writeLine(member string, m proto.Message) error {
	text, err := encode(m)
	if err != nil {
		return err
	}
	c.hasBegun = true
	c.w.Header().Set("Content-Type", cmp.Or(c.streamType, jsonType))
	if _, err := fmt.Fprintf(c.w, "{%q:%s}\n", member, text); err != nil {
		return err
	}
	return http.NewResponseController(c.w).Flush()
}

// writeMessage sends a message as the whole answer, in lines for people.
func writeMessage(w http.ResponseWriter, code int, m proto.Message) error {
	text, err := encode(m)
	if err != nil {
		return err
	}
	return writeJSON(w, code, text)
}

func writeJSON(w http.ResponseWriter, code int, text []byte) error {
	var lines bytes.Buffer
	if err := json.Indent(&lines, text, "", "  "); err != nil {
		return err
	}
	lines.WriteByte('\n')
	w.Header().Set("Content-Type", jsonType)
	w.WriteHeader(code)
	_, _ = lines.WriteTo(w) // it fails if the client has left
	return nil
}

// encode writes a message as one line of JSON, with fields that are zero or empty: scripts need not tell these from unknown ones.
func encode(m proto.Message) ([]byte, error) {
	text, err := protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(m)
	if err != nil {
		return nil, err
	}
	var line bytes.Buffer // the spaces of protojson differ from program to program
	err = json.Compact(&line, text)
	return line.Bytes(), err
}
