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

// targetFields are those that say what a request is about, the most specific first.
var targetFields = []protoreflect.Name{"name", "names", "parent", "pool", "node", "key", "certificate", "subject"}

// targetOf returns the resource names of what a request is about.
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

// isSet says whether a request has a field of this name, and that is true.
func isSet(m proto.Message, field protoreflect.Name) bool {
	r := m.ProtoReflect()
	fd := r.Descriptor().Fields().ByName(field)
	return fd != nil && r.Get(fd).Bool()
}

// describeRequest writes a request as JSON, without secrets: it has the hashes of those that belong into it.
func describeRequest(m proto.Message, hash func(string) string) json.RawMessage {
	m = proto.Clone(m)
	hideSecrets(m.ProtoReflect(), hash)
	text, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(m)
	if err != nil {
		return nil
	}
	var compact bytes.Buffer // the spaces of protojson differ from program to program
	if err := json.Compact(&compact, text); err != nil || compact.Len() <= len("{}") {
		return nil
	}
	return compact.Bytes()
}

// hideSecrets also takes out whole pools and settings, of which the trail has the changes.
func hideSecrets(m protoreflect.Message, hash func(string) string) {
	editTexts(m, func(fd protoreflect.FieldDescriptor, text string) string {
		if secret.IsName(string(fd.Name())) {
			return hash(text)
		}
		return secret.Hide(text)
	}, m.Clear)
}

// takingTokens are the requests whose names may be tokens: these are revoked.
var takingTokens = []protoreflect.FullName{"doproxy.v1.RevokeTokenRequest", "doproxy.v1.RevokeJoinTokensRequest"}

// redactMisplacedSecrets takes secrets out of a request that somebody put where none belongs, such as a token in place of a pool's name. No method
// sees them, so that none can record or repeat them.
func redactMisplacedSecrets(m protoreflect.Message) {
	if slices.Contains(takingTokens, m.Descriptor().FullName()) {
		return
	}
	editTexts(m, func(fd protoreflect.FieldDescriptor, text string) string {
		if secret.IsName(string(fd.Name())) {
			return text
		}
		return secret.Hide(text)
	}, func(protoreflect.FieldDescriptor) {})
}

// editTexts replaces the texts of a message, and of those in it. Pools and settings are left to whole.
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
