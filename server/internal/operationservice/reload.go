package operationservice

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// sizeOperationDuringReload is sizeOperation, but shows droplets as serving while a reloaded HAProxy has yet to check them. The wait still
// lasts until it has, because the reload may have changed the check.
func sizeOperationDuringReload(st *inventory.State, p *inventory.Pool, m *pb.Progress) *pb.Operation {
	if m.GetDone() || p.IsInMaintenance() {
		return sizeOperation(m)
	}
	unchecked, reports := int32(0), api.ReportsOf(st, nil)
	for _, d := range st.PoolServers(p.Name) {
		if servesUnchecked(d, reports) {
			unchecked++
		}
	}
	if unchecked == 0 {
		return sizeOperation(m)
	}

	shown := proto.CloneOf(m)
	shown.Serving += unchecked
	op := sizeOperation(shown)
	op.Message += "; waiting for health checks after a reload"
	op.Details = &pb.Operation_Progress{Progress: m}
	return op
}

// servesUnchecked reports whether a droplet was healthy and gets requests, but no node has a current result of its health check.
func servesUnchecked(d *inventory.Droplet, reports *api.Reports) bool {
	if reports.AreUsual(d) || reports.CountUp(d)+reports.CountDown(d) > 0 {
		return false
	}
	if !d.UnhealthySince.IsZero() || reports.CountServing(d) < len(reports.Nodes) {
		return false
	}
	return slices.ContainsFunc(reports.Nodes, func(n *inventory.Node) bool { return n.HAProxy == "running" })
}
