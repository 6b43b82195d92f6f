package nodecmd

import (
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/condition"
)

// warnOfOverride names the pools that clients lose by --force: those that a node which gets the traffic cannot reach. It is only advice,
// so a failed request is left to the command itself.
func warnOfOverride(s *session.Session, getsTraffic func(node string) bool) {
	status, _ := s.Status(1)
	for _, c := range status.GetConditions() {
		if c.GetType() == string(condition.NodeCutOff) && getsTraffic(c.GetNode()) {
			s.Warnf("with --force, requests may fail: %s", output.Sanitize(c.GetMessage()))
		}
	}
}
