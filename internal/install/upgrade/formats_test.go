package upgrade

import (
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	storev1 "github.com/doproxy/doproxy/proto/doproxy/store/v1"
)

func countFields(m protoreflect.MessageDescriptor) int {
	n := m.Fields().Len()
	for i := range m.Fields().Len() {
		if nested := m.Fields().Get(i).Message(); nested != nil {
			n += countFields(nested)
		}
	}
	return n
}

// A member stops at a log entry with an unknown field, so each new field rules out a rollback.
func TestRaftLogFormat(t *testing.T) {
	fieldsByFormat := map[int]int{1: 29}
	if got := countFields(new(storev1.Command).ProtoReflect().Descriptor()); got != fieldsByFormat[CurrentFormats().RaftLog] {
		t.Errorf("log entries now have %d fields: raise RaftLog in CurrentFormats, and add the format here", got)
	}
}

func TestCanRead(t *testing.T) {
	for _, c := range []struct {
		written        Formats
		usesRaft, want bool
	}{{Formats{1, 1, 0, 0}, true, true}, {Formats{3, 2, 0, 0}, false, false}, {Formats{2, 3, 0, 0}, true, false}, {Formats{2, 3, 0, 0}, false, true}} {
		if got := (Formats{2, 2, 0, 0}).canRead(c.written, c.usesRaft); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
