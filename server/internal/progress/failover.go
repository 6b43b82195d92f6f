package progress

import (
	"cmp"
	"net/netip"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/condition"
	"github.com/doproxy/doproxy/server/internal/phrase"
)

// Failover is a requested move of a reserved IP.
type Failover struct {
	Address netip.Addr
	To      string // a node, or inventory.AnyNode
	Before  string // the previous holder
	IP      *pb.ReservedIp
	Target  string // of a dry run
}

// Progress returns the state of the move, or why it cannot complete.
func (f Failover) Progress(st *inventory.State) (*pb.FailoverResponse, error) {
	a := st.Assignments.Get(f.Address)
	if a == nil {
		return nil, apierror.ReservedIPUnknown(f.Address.String(), nil)
	}
	m := &pb.FailoverResponse{ReservedIp: api.ReservedIPToProto(f.Address, a)}
	there := a.Node == f.To || f.To == inventory.AnyNode && a.Node != "" && a.Node != f.Before
	switch {
	case a.Want == "" && there && !a.Verified.IsZero():
		m.Done = true
	case a.Want == "" && !there:
		return nil, notMoved(f.Address.String(), phrase.NodeOrAny(f.To), a)
	case a.Want != "" && a.Want != f.To:
		return nil, notMoved(f.Address.String(), phrase.NodeOrAny(f.To), a)
	case a.Error == "":
		m.ReservedIp.Error = cmp.Or(condition.DescribeFirst(condition.Blockers(st, nil)), addressCondition(st, f.Address.String()))
	}
	return m, nil
}

// addressCondition describes the leader's condition for an address, or returns "". It skips a foreign holder, which no longer blocks a
// requested move.
func addressCondition(st *inventory.State, address string) string {
	if st.Report != nil {
		for _, c := range st.Report.Conditions {
			if c.Type != inventory.EventForeignReservedIP && c.Parameters[inventory.ParameterAddress] == address {
				return condition.Describe(c)
			}
		}
	}
	return ""
}

// Operation returns the progress as an operation.
func (f Failover) Operation(st *inventory.State, _ time.Time) (*pb.Operation, time.Time, error) {
	m, err := f.Progress(st)
	if a := st.Assignments.Get(f.Address); a == nil {
		return nil, time.Time{}, err
	} else if m == nil {
		m = &pb.FailoverResponse{ReservedIp: api.ReservedIPToProto(f.Address, a)}
	}
	return api.FailoverOperation(m), time.Time{}, err
}
