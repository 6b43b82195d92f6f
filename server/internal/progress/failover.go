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

// Failover is what a request put on record.
type Failover struct {
	Address netip.Addr
	To      string // a node, or inventory.AnyNode
	Before  string // who held it
	IP      *pb.ReservedIp
	Target  string // of a dry run
}

// Progress is how far it has come, or why it will not.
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

// addressCondition is what the leader says of an address that is on record; empty
// for nothing. That it is held by a droplet of somebody else was reported before it was
// asked for, and no longer keeps it there.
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

func (f Failover) Operation(st *inventory.State, _ time.Time) (*pb.Operation, time.Time, error) {
	m, err := f.Progress(st)
	if a := st.Assignments.Get(f.Address); a == nil {
		return nil, time.Time{}, err
	} else if m == nil {
		m = &pb.FailoverResponse{ReservedIp: api.ReservedIPToProto(f.Address, a)}
	}
	return api.FailoverOperation(m), time.Time{}, err
}
