package auth

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// fillSpecification puts a text in every field below a message that a caller can set.
func fillSpecification(m protoreflect.Message, text string) {
	value := protoreflect.ValueOfString(text)
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		switch f := fields.Get(i); {
		case api.IsOutputOnly(f):
		case f.IsMap():
			m.Mutable(f).Map().Set(value.MapKey(), value)
		case f.IsList() && f.Message() != nil:
			fillSpecification(m.Mutable(f).List().AppendMutable().Message(), text)
		case f.Message() != nil:
			fillSpecification(m.Mutable(f).Message(), text)
		case f.Kind() != protoreflect.StringKind:
		case f.IsList():
			m.Mutable(f).List().Append(value)
		default:
			m.Set(f, value)
		}
	}
}

func TestOnlyDoproxysOwnTextIsMasked(t *testing.T) {
	var st inventory.State
	for name, host := range map[string]string{"shop": "shop.example.com", "payroll": "pay.example.com"} {
		st.Pools.Set(name, &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: name, Backend: inventory.Backend{Hosts: []string{host}}}})
	}
	caller := &Identity{Pools: []string{"shop"}}

	for _, text := range []string{"cd /payroll && run", "https://pay.example.com/v1", "payroll-3", "pools/payroll"} {
		own := new(pb.Pool)
		fillSpecification(own.ProtoReflect(), text)
		own.Name = "pools/shop"
		answer := &pb.PoolChange{Pool: own, Changes: []*pb.FieldChange{{Field: "template.container.env.PAYROLL_URL", Before: text, After: text}}}
		if diff := cmp.Diff(answer, caller.Limit(&st, answer), protocmp.Transform()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", text, diff)
		}
	}

	limited := caller.Limit(&st, &pb.Pool{Name: "pools/shop", Warnings: []*pb.PoolWarning{{Message: "takes requests from payroll"}}})
	if got := limited.(*pb.Pool).GetWarnings()[0].GetMessage(); strings.Contains(got, "payroll") {
		t.Errorf("got the warning %q, want no other pool in it", got)
	}
}
