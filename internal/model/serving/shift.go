package serving

import (
	"fmt"

	"github.com/doproxy/doproxy/inventory"
)

// RollbackRequested is the reason of a rollback that an operator requested.
const RollbackRequested = "by request"

// DescribeFailedShift says where the requests of a failed shift go, and why it failed.
func DescribeFailedShift(s *inventory.Shift) string {
	if s.IsRollbackBlocked() {
		return fmt.Sprintf("clients are still sent to %s. The shift failed, and was not rolled back: %s", s.Weights, s.RollbackReason)
	}
	return fmt.Sprintf("clients are sent to %s again. The shift was rolled back: %s", s.Weights, s.RollbackReason)
}

// ShiftWait returns what the leader reports that a pool's shift waits for, or nil.
func ShiftWait(st *inventory.State, p *inventory.Pool) *inventory.Wait {
	if st.Report == nil || !p.Shift.IsActive() {
		return nil
	}
	for i := range st.Report.Waits {
		if w := &st.Report.Waits[i]; w.Pool == p.Name && w.Generation == 0 {
			return w
		}
	}
	return nil
}

// IsShiftPaused reports whether a pause keeps the pool's shift from advancing. It can still be rolled back.
func IsShiftPaused(st *inventory.State, p *inventory.Pool) bool {
	return st.Pause != nil || p.Paused != nil
}
