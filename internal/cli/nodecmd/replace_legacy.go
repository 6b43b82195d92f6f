package nodecmd

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
)

// awaitReplacedOnOlderAgent is the wait for an agent that returns no operation. It ends when the leader has nothing left to do, and fails
// unless the old nodes are gone by then.
func awaitReplacedOnOlderAgent(s *session.Session, old []string) error {
	if _, err := progress.Follow(s, api.SettingsName+".load_balancers", nil, progress.StatusHint); err != nil {
		return err
	}
	nodes, err := s.Nodes()
	for _, n := range nodes {
		if slices.Contains(old, n.GetName()) {
			return s.Fail(fmt.Errorf("%s still exists: its replacement was cancelled, or its droplet could not be deleted",
				output.NodeID(output.Sanitize(n.GetName()))), "see `doproxy status`")
		}
	}
	return err
}
