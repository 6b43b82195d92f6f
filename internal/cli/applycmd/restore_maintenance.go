package applycmd

import (
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// addRestoredMaintenance adds a backup's manual maintenance to the requests of a restore. An apply ignores it, and says so.
func addRestoredMaintenance(s *session.Session, doc *session.Document, reqs []*doproxyv1.ApplyRequest) {
	for _, req := range reqs {
		pool := req.GetPool().GetName()
		switch saved := doc.Maintenance[pool]; {
		case saved == nil:
		case s.Op == "restore":
			req.RestoredMaintenance = saved
		default:
			s.Warnf("%s ignores the backup's maintenance of pool %s: use `doproxy restore`, or run `doproxy maintenance on %[2]s`",
				s.Op, output.PoolID(pool))
		}
	}
}
