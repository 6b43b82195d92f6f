package auth

import (
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/doproxy/doproxy/api"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// isVerbatim reports whether a field of a message that the caller may see has text that users or their applications wrote. Such text is
// never masked: a caller that applies its pool's specification again would otherwise store the damage.
func (l *limiter) isVerbatim(m protoreflect.Message, fd protoreflect.FieldDescriptor) bool {
	switch m.Interface().(type) {
	case *pb.Pool, *pb.Template:
		return !api.IsOutputOnly(fd)
	case *pb.FieldChange, *pb.AppLogEntry:
		return true
	case *pb.JobStatus:
		return fd.Name() == "command"
	case *pb.JobRun:
		return fd.Name() == "output"
	}
	return l.isInVerbatim && !api.IsOutputOnly(fd)
}

// forField returns the limiter for a field of a message.
func (l *limiter) forField(m protoreflect.Message, fd protoreflect.FieldDescriptor) *limiter {
	isVerbatim := l.isVerbatim(m, fd)
	if isVerbatim == l.isInVerbatim {
		return l
	}
	inner := *l
	inner.isInVerbatim = isVerbatim
	return &inner
}
