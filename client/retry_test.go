package client

import (
	"regexp"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// A method that reads, or whose requests have an id, says so: clients would not repeat it otherwise.
func TestEffects(t *testing.T) {
	reads, n := regexp.MustCompile("^(Get|List|Watch|Export)"), 0
	protoregistry.GlobalFiles.RangeFilesByPackage("doproxy.v1", func(file protoreflect.FileDescriptor) bool {
		for i := range file.Services().Len() {
			methods := file.Services().Get(i).Methods()
			for j := range methods.Len() {
				m := methods.Get(j)
				effect := effectOf("/" + strings.ReplaceAll(string(m.FullName()), "."+string(m.Name()), "/"+string(m.Name())))
				if n++; reads.MatchString(string(m.Name())) && effect != doproxyv1.Effect_EFFECT_NONE {
					t.Errorf("%s has the effect %v", m.Name(), effect)
				}
				if m.Input().Fields().ByName("request_id") != nil && effect != doproxyv1.Effect_EFFECT_ONCE {
					t.Errorf("%s takes a request id, and has the effect %v", m.Name(), effect)
				}
			}
		}
		return true
	})
	if n < 70 {
		t.Errorf("found %d methods", n)
	}
}

// A request that is repeated counts once only if it has an id. The caller's own message stays as it is, and can be used again.
func TestRequestsGetAnID(t *testing.T) {
	mine := &doproxyv1.ScalePoolRequest{Name: "pools/web"}
	sent := withID(mine, "first").(*doproxyv1.ScalePoolRequest)
	if sent.GetRequestId() == "" || sent.GetName() != mine.GetName() || mine.GetRequestId() != "" {
		t.Errorf("sent %v for %v", sent, mine)
	}
	if withID(sent, "second") != sent {
		t.Error("an id that was given is replaced")
	}
}
