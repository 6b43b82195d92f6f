package txn

import (
	"crypto/sha256"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/server/internal/trail"
)

// Mutation describes a write request.
type Mutation struct {
	RequestID string // optional
	Target    string // shown in errors and compared on retries: "scale web desired=5"
	DryRun    bool   // validate_only

	content string // a hash that is compared on retries too; empty if Target is the whole request
	step    string
}

// Change is a request that has validate_only.
type Change interface {
	proto.Message
	GetValidateOnly() bool
}

// For returns the mutation of a request, with its request ID if it has one.
func For(req Change, target string) Mutation {
	m := Mutation{Target: target, DryRun: req.GetValidateOnly()}
	if identified, ok := req.(interface{ GetRequestId() string }); ok {
		m.RequestID = identified.GetRequestId()
		m.AddContent(req)
	}
	return m
}

// callFields may differ between a request and its retry, because they do not say what changes.
var callFields = []protoreflect.Name{"request_id", "no_wait", "etag"}

// AddContent adds a message to what a retry must repeat.
func (m *Mutation) AddContent(message proto.Message) {
	content := proto.Clone(message).ProtoReflect()
	for _, name := range callFields {
		if field := content.Descriptor().Fields().ByName(name); field != nil {
			content.Clear(field)
		}
	}

	// Only invalid UTF-8 fails to encode. The data then ends with that text.
	data, _ := proto.MarshalOptions{Deterministic: true}.MarshalAppend(protowire.AppendString(nil, m.content), content.Interface())
	sum := sha256.Sum256(data)
	m.content = string(sum[:])
}

// Step returns the mutation for a later transaction of the same request. Each step has its own stored result, so a retry continues
// where the request stopped.
func (m Mutation) Step(name string) Mutation {
	m.step = "~step." + name // no request ID has a tilde
	return m
}

func (m Mutation) isRemembered() bool { return m.RequestID != "" && !m.DryRun }

func (m Mutation) checkID() error {
	if m.RequestID == "" || trail.RequestIDPattern.MatchString(m.RequestID) {
		return nil
	}
	return api.Invalid("request_id", m.RequestID, `must be 1 to 64 letters, digits, "-", "_" and ".", such as a UUID`)
}
