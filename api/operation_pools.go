package api

import (
	"fmt"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// SurplusProtected returns why a pool, of which the name is "pools/{pool}", keeps more droplets than it wants.
func SurplusProtected(pool string, wanted, kept int32) error {
	return OperationStopped(pool, fmt.Sprintf("the desired size is %d, but %d droplets remain because they are protected from deletion: "+
		"run `doproxy droplet unprotect NAME` to allow deleting one", wanted, kept))
}

// SurplusOpen is SurplusProtected for a pool with open droplets. pool is the pool's ID.
func SurplusOpen(pool string, wanted, kept int) error {
	return OperationStopped(PoolName(pool), fmt.Sprintf("the desired size is %d, but %d droplets remain because they are protected from "+
		"deletion; %s: once no client uses it, run `%s`", wanted, kept, inventory.StrandsText, inventory.CloseCommand(pool)))
}

// PoolHasMembers rejects a request that needs a template. pool is the pool's ID.
func PoolHasMembers(pool string) error {
	return &Error{Code: codes.FailedPrecondition, Reason: ReasonPoolHasMembers, Subject: PoolName(pool),
		Message: "pool " + pool + " consists of existing servers, which doproxy does not create, change or delete",
		Metadata: map[string]string{"fix": "to add or remove one, change its tag or members.addresses\n" +
			"to deploy, run your own tool between `doproxy drain` and `doproxy undrain`"}}
}

// BackendReverted returns why a pool does not have the backend that was asked for.
func BackendReverted(pool, reason string) error {
	const kept = "; any changes to routing, redirects, rules, access, splits and maintenance stay in effect"
	err := OperationStopped(pool, "the backend change was rolled back because its trial failed: "+reason+kept,
		"correct the backend and apply it again", "`doproxy apply --at-once` skips staging and updates all load balancers together")
	return WithOutcome(err, OutcomeRolledBack)
}

// ChangeRefused returns an error that names the nodes whose HAProxy refused a pool's last change, once the others have taken it and nothing
// else is left to do, or if no droplet can be healthy anywhere. isLate says that those which have done neither had their time.
func ChangeRefused(pool string, behind []*pb.LaggingNode, m *pb.Progress, isLate bool) error {
	var refusing, nodes []string
	why := "see `doproxy status`"
	for _, node := range behind {
		if node.GetError() != "" {
			why = node.GetError()
			refusing = append(refusing, ID(node.GetNode()))
		}
		if node.GetError() != "" || isLate {
			nodes = append(nodes, ID(node.GetNode()))
		}
	}
	if len(nodes) == 0 || len(nodes) < len(behind) || !m.GetDone() && len(refusing) < int(m.GetNodesLive()) {
		return nil
	}
	return OperationStopped(pool, fmt.Sprintf("the change is stored, but HAProxy on %s has not loaded it: %s",
		Sentence(nodes), why))
}
