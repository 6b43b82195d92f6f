package cli

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestTextThatIsNotUTF8: gRPC cannot send it, which is no fault of the connection.
func TestTextThatIsNotUTF8(t *testing.T) {
	b := newBench(t)
	b.fake.before = func(m proto.Message) error { t.Errorf("the node was asked: %v", m); return nil }
	for _, args := range [][]string{
		{"pause", "--reason", "caf\xe9"}, {"node", "drain", "lb-1", "--reason", "caf\xe9"}, {"pools", "get", "caf\xe9"},
	} {
		if got := b.run(args...); got.exit != ExitUsage || !strings.Contains(got.err, `caf\xe9" is not UTF-8 text`) {
			t.Errorf("%q: exit %d, stderr:\n%s", args, got.exit, got.err)
		}
	}
}

// TestOtherVersions: a command says that it and the node do not understand each other, and does not take that for a lost connection.
func TestOtherVersions(t *testing.T) {
	b := newBench(t)
	b.fake.before = func(m proto.Message) error {
		if _, ok := m.(*doproxyv1.PauseRequest); ok {
			return status.Error(codes.Unimplemented, "unknown method")
		}
		return nil
	}
	if got := b.run("pause"); !strings.Contains(got.err, "this node runs an older version that does not support this request\n  fix: check the versions with `doproxy version`") {
		t.Errorf("stderr:\n%s", got.err)
	}
	// A field of another type than this version knows: backend is a message, and no text.
	for _, p := range b.fake.pools {
		field := p.ProtoReflect().Descriptor().Fields().ByName("backend").Number()
		p.ProtoReflect().SetUnknown([]byte{byte(field)<<3 | 2, 2, 0xff, 0xff})
	}
	if got := b.run("scale", "web=3"); got.exit != ExitFailed || !strings.Contains(got.err, "this node runs a different version") {
		t.Errorf("exit %d, stderr:\n%s", got.exit, got.err)
	}
}
