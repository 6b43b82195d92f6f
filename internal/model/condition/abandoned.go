package condition

import (
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// DoesProbeHang reports whether the leader has found that a pool whose clients abandon requests does not respond to a probe either.
func DoesProbeHang(st *inventory.State, pool string) bool {
	return st.Report != nil && slices.ContainsFunc(st.Report.Conditions, func(c inventory.Condition) bool {
		isOfPool := c.Type == PoolRequestsAbandoned && c.Pool == pool
		return isOfPool && c.Parameters[ParameterProbeHangs] == "true"
	})
}
