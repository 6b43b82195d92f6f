package trail

import (
	"bytes"
	"encoding/json"
	"slices"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/doproxy/doproxy/inventory/secret"
	"github.com/doproxy/doproxy/server/audit"
	"github.com/doproxy/doproxy/server/internal/phrase"
)

// targetFields are the fields that name a request's target, most specific first.
var targetFields = []protoreflect.Name{"name", "names", "parent", "pool", "node", "key", "certificate", "subject"}

// targetOf returns the resource names that a request targets.
func targetOf(m proto.Message) string {
	r := m.ProtoReflect()
	for _, name := range targetFields {
		fd := r.Descriptor().Fields().ByName(name)
		if fd == nil || !r.Has(fd) {
			continue
		}
		switch {
		case fd.IsList() && fd.Kind() == protoreflect.StringKind:
			var names []string
			for i := range r.Get(fd).List().Len() {
				names = append(names, r.Get(fd).List().Get(i).String())
			}
			return phrase.ShortList(names)
		case fd.Kind() == protoreflect.StringKind:
			return r.Get(fd).String()
		case fd.Message() != nil && !fd.IsList() && !fd.IsMap():
			return targetOf(r.Get(fd).Message().Interface())
		}
	}
	return ""
}

// objectsOf returns the resource names of what was changed.
func objectsOf(changes []audit.Change) string {
	var names []string
	for _, c := range changes {
		if !slices.Contains(names, c.Object) {
			names = append(names, c.Object)
		}
	}
	return phrase.ShortList(names)
}

// isSet reports whether a request has this boolean field set.
func isSet(m proto.Message, field protoreflect.Name) bool {
	r := m.ProtoReflect()
	fd := r.Descriptor().Fields().ByName(field)
	return fd != nil && r.Get(fd).Bool()
}

// describeRequest encodes a request as JSON, with secrets hashed or redacted.
func describeRequest(m proto.Message, hash func(string) string) json.RawMessage {
	m = proto.Clone(m)
	hideSecrets(m.ProtoReflect(), hash)
	text, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(m)
	if err != nil {
		return nil
	}
	var compact bytes.Buffer // protojson's whitespace varies between builds
	if err := json.Compact(&compact, text); err != nil || compact.Len() <= len("{}") {
		return nil
	}
	return compact.Bytes()
}

// hideSecrets redacts secrets. It also clears pools and settings, which are logged as changes.
func hideSecrets(m protoreflect.Message, hash func(string) string) {
	editTexts(m, func(fd protoreflect.FieldDescriptor, text string) string {
		if holdsSecret(fd) {
			return hash(text)
		}
		return secret.Hide(text)
	}, m.Clear)
}

// holdsSecret reports whether a field may hold a secret. PEM files often have the key next to the chain.
func holdsSecret(fd protoreflect.FieldDescriptor) bool {
	return secret.IsName(string(fd.Name())) || fd.FullName() == "doproxy.v1.AddCustomCertificateRequest.chain"
}

// takingTokens lists the requests that accept a token as the name of what to revoke.
var takingTokens = []protoreflect.FullName{"doproxy.v1.RevokeTokenRequest", "doproxy.v1.RevokeJoinTokensRequest"}

// redactMisplacedSecrets removes secrets from fields that should have none, such as a token pasted as a pool name. Handlers then
// cannot store or echo them.
func redactMisplacedSecrets(m protoreflect.Message) {
	if slices.Contains(takingTokens, m.Descriptor().FullName()) {
		return
	}
	editTexts(m, func(fd protoreflect.FieldDescriptor, text string) string {
		// A one-off command must run as it was given. Its handler masks it wherever it is shown.
		if holdsSecret(fd) || fd.FullName() == "doproxy.v1.RunCommandRequest.command" {
			return text
		}
		return secret.Hide(text)
	}, func(protoreflect.FieldDescriptor) {})
}

// editTexts replaces a message's strings recursively. For pools and settings, it calls whole instead.
func editTexts(m protoreflect.Message, edit func(protoreflect.FieldDescriptor, string) string, whole func(protoreflect.FieldDescriptor)) {
	m.Range(func(fd protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		isText := fd.Kind() == protoreflect.StringKind
		switch {
		case fd.Message() != nil && (fd.Message().Name() == "Pool" || fd.Message().Name() == "Settings"):
			whole(fd)
		case fd.IsMap():
		case fd.IsList():
			for i := range v.List().Len() {
				if isText {
					v.List().Set(i, protoreflect.ValueOfString(edit(fd, v.List().Get(i).String())))
				} else if fd.Message() != nil {
					editTexts(v.List().Get(i).Message(), edit, whole)
				}
			}
		case isText:
			m.Set(fd, protoreflect.ValueOfString(edit(fd, v.String())))
		case fd.Message() != nil:
			editTexts(v.Message(), edit, whole)
		}
		return true
	})
}
