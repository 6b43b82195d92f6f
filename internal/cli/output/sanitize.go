package output

import (
	"strings"
	"unicode"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Sanitize removes control characters, so that untrusted text cannot manipulate the terminal.
func Sanitize(s string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\n' || r == '\t':
			return ' '
		case unicode.IsControl(r), r == '\u2028', r == '\u2029', unicode.Is(unicode.Bidi_Control, r):
			return -1
		}
		return r
	}, s)
}

// LogLine formats a line of an application's log so that neither a person nor a CI system mistakes it for doproxy's own output.
func LogLine(line string) string { return strings.TrimRight("  | "+Sanitize(line), " ") + "\n" }

// Sanitized returns a copy of m with its strings sanitized, except those in maps.
func Sanitized[M proto.Message](m M) M {
	c := proto.Clone(m).(M)
	sanitizeMessage(c.ProtoReflect())
	return c
}

func sanitizeMessage(m protoreflect.Message) {
	m.Range(func(fd protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case fd.IsMap():
		case fd.IsList() && fd.Kind() == protoreflect.StringKind:
			for i := range v.List().Len() {
				v.List().Set(i, protoreflect.ValueOfString(Sanitize(v.List().Get(i).String())))
			}
		case fd.IsList() && fd.Kind() == protoreflect.MessageKind:
			for i := range v.List().Len() {
				sanitizeMessage(v.List().Get(i).Message())
			}
		case fd.Kind() == protoreflect.StringKind:
			m.Set(fd, protoreflect.ValueOfString(Sanitize(v.String())))
		case fd.Kind() == protoreflect.MessageKind:
			sanitizeMessage(v.Message())
		}
		return true
	})
}
