package auth

import (
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// LimitForNodes is Limit for the health from which nodes get their diagnoses. It also keeps what a node's own fields say.
func (i *Identity) LimitForNodes(st *inventory.State, h *pb.Health) *pb.Health {
	l := limiter{Identity: i, others: namesOfOthers(st, i), isInNodeDiagnosis: true}
	limited, _ := l.limited(h.ProtoReflect()).Interface().(*pb.Health)
	return limited
}

// within returns the limiter for the content of a field.
func (l *limiter) within(fd protoreflect.FieldDescriptor) *limiter {
	if fd.FullName() != "doproxy.v1.Node.diagnosis" {
		return l
	}
	inner := *l
	inner.isInNodeDiagnosis = true
	return &inner
}

func (l *limiter) seesCondition(c *pb.Condition) bool {
	if c.GetPool() != "" {
		return l.seesName(c.GetPool())
	}
	entry := condition.Of(c.GetType())
	return entry.Has(condition.VisibleToAll) || (l.isInNodeDiagnosis && entry.Has(condition.VisibleInNode))
}

// mayQuoteNodeError reports whether a condition's message may have a node's error, which can be about any pool.
func mayQuoteNodeError(c *pb.Condition) bool {
	if entry := condition.Of(c.GetType()); entry.Has(condition.VisibleInNode) {
		return entry.Type == inventory.EventHAProxyDown
	}
	return c.GetPool() == "" && c.GetNode() != ""
}
