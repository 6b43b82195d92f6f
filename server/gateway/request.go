package gateway

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strings"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/doproxy/doproxy/api"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// body reads the JSON values of a request's body.
type body struct {
	limited *io.LimitedReader
	values  *json.Decoder
	entries []json.RawMessage // the unread rest of an array
}

// read fills the next request of the call from the body, the query and the path. It returns io.EOF after the last one.
func (c *call) read(m proto.Message) error {
	if c.isRead && !c.definition.IsStreamingClient() {
		return io.EOF
	}
	c.isRead = true
	value, err := c.nextRequest()
	switch {
	case errors.Is(err, io.EOF) && c.definition.IsStreamingClient():
		return io.EOF
	case err == nil:
		err = c.readBody(m, value)
	case errors.Is(err, io.EOF):
		err = nil
	}
	if err != nil {
		return err
	}
	if err := c.readQuery(m, value); err != nil {
		return err
	}
	for field, value := range c.path {
		if err := c.checkResourceName(m, field, value); err != nil {
			return err
		}
		if err := runtime.PopulateFieldFromPath(m, field, value); err != nil {
			return api.Invalid(field, value, "cannot be read: "+err.Error())
		}
	}
	if err := c.completeMask(m.ProtoReflect(), value); err != nil {
		return err
	}
	return c.readPreconditions(m.ProtoReflect())
}

// checkResourceName rejects a body that is another resource than the path names. With allow_missing, that is a way to copy a pool, so the
// request may create one, but not overwrite one.
func (c *call) checkResourceName(m proto.Message, field, inPath string) error {
	if field != c.field+".name" {
		return nil
	}
	inBody := findField(m.ProtoReflect().Descriptor(), field).valueIn(m).String()
	if inBody == "" || api.ID(inBody) == api.ID(inPath) {
		return nil
	}

	if update, ok := m.(*pb.UpdatePoolRequest); ok && update.GetAllowMissing() {
		update.Pool.Etag = api.NoPool
		return nil
	}
	return api.Invalid(field, inBody, "differs from "+inPath+" in the path: correct the path, or remove the name from the body")
}

// nextRequest returns the JSON of the next request. A stream of requests may be an array, since generated clients send one value.
func (c *call) nextRequest() (json.RawMessage, error) {
	if len(c.body.entries) == 0 {
		value, err := c.next()
		if err != nil || !c.definition.IsStreamingClient() || value[0] != '[' {
			return value, err
		}
		if err := json.Unmarshal(value, &c.body.entries); err != nil {
			return nil, notJSON(err)
		}
		if len(c.body.entries) == 0 {
			return nil, api.Invalid("body", nil, "is an empty array: send at least one object")
		}
	}
	value := c.body.entries[0]
	c.body.entries = c.body.entries[1:]
	return value, nil
}

// next returns the next value of the body.
func (c *call) next() (value json.RawMessage, err error) {
	if c.body.values == nil {
		c.body.limited = &io.LimitedReader{R: c.r.Body}
		c.body.values = json.NewDecoder(c.body.limited)
	}
	c.body.limited.N = c.gateway.MaxRequest + 1
	err = c.body.values.Decode(&value)
	switch {
	case c.body.limited.N <= 0:
		c.status = http.StatusRequestEntityTooLarge
		return nil, api.Invalid("body", nil, fmt.Sprintf("is larger than %d MiB: split the request", c.gateway.MaxRequest>>20))
	case errors.Is(err, io.EOF):
		return nil, io.EOF
	case !c.isJSON():
		c.status = http.StatusUnsupportedMediaType
		return nil, api.Invalid("Content-Type", c.r.Header.Get("Content-Type"),
			"must be application/json: with curl, use --json instead of -d")
	case err != nil:
		return nil, notJSON(err)
	}
	if !c.definition.IsStreamingClient() && c.body.values.Decode(new(json.RawMessage)) != io.EOF {
		return nil, api.Invalid("body", nil, "must be one JSON object")
	}
	return value, nil
}

func (c *call) isJSON() bool {
	kind, _, err := mime.ParseMediaType(c.r.Header.Get("Content-Type"))
	return err == nil && (kind == jsonType || kind == linesType)
}

func notJSON(err error) error {
	// protojson writes one of two kinds of space, so that nobody relies on its texts.
	text := strings.TrimLeft(strings.TrimPrefix(err.Error(), "proto:"), " \u00a0")
	return api.Invalid("body", nil, "is not valid for this method: "+text)
}

// readBody sets a request, or the field of it that is the body.
func (c *call) readBody(m proto.Message, value json.RawMessage) error {
	if field := m.ProtoReflect().Descriptor().Fields().ByName(protoreflect.Name(c.field)); field != nil {
		m = m.ProtoReflect().Mutable(field).Message().Interface()
	}
	if err := protojson.Unmarshal(value, m); err != nil {
		return notJSON(err)
	}
	return nil
}
