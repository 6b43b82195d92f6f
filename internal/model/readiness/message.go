package readiness

import (
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// IsReported reports whether an API message has the result of Gaps. m may be nil.
func IsReported(m *pb.Node) bool { return m.GetReady() || len(m.GetUnreadyReasons()) > 0 }

// FailureOf is Failure for a client of the API. m may be nil.
func FailureOf(m *pb.Node) string {
	if m == nil || m.GetSilentTime() != nil {
		return Failure(nil)
	}
	return Failure(&inventory.Node{HAProxy: m.GetHaproxy(), Error: m.GetError()})
}

// GapsOf is Gaps for a client of the API that is not limited to some pools. m may be nil.
func GapsOf(m *pb.Node) []string {
	if m == nil {
		return []string{Failure(nil)}
	}
	return m.GetUnreadyReasons()
}
