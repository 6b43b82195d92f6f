package progress

import (
	"cmp"
	"fmt"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/phrase"
)

func overridden(pool string, desired int) error {
	return &api.Error{Code: codes.Aborted, Reason: api.ReasonOverridden,
		Message: fmt.Sprintf("the desired size of pool %s has since been lowered to %d: some of the requested droplets will not be created", pool,
			desired),
		Metadata: map[string]string{"pool": pool, "desired": fmt.Sprint(desired)}}
}

// tokenRejected reports a deletion that DigitalOcean denies.
func tokenRejected(p *inventory.Pool) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonCreatesBlocked, Subject: api.PoolName(p.Name),
		Message: "DigitalOcean rejects requests with doproxy's token: " + p.Reason,
		Metadata: map[string]string{"pool": p.Name, "field": inventory.TokenField,
			"fix": p.BackoffFix() + ": the deletion is recorded and then continues automatically"}}
}

func drainCancelled(node string) error {
	return &api.Error{Code: codes.Aborted, Reason: api.ReasonOverridden,
		Message:  fmt.Sprintf("the drain was cancelled: node %s was put back into service", node),
		Metadata: map[string]string{"node": node}}
}

// notMoved reports a failover that was abandoned or superseded.
func notMoved(address, to string, a *inventory.Assignment) error {
	message := fmt.Sprintf("reserved IP %s did not move to %s: it is assigned to %s", address, to, cmp.Or(a.Node, "no node"))
	switch {
	case a.Want != "":
		message += ", and another request is moving it to " + phrase.NodeOrAny(a.Want)
	case a.Error != "":
		message += ": " + a.Error
	}
	return &api.Error{Code: codes.Aborted, Reason: api.ReasonOverridden, Message: message,
		Metadata: map[string]string{"address": address, "node": a.Node}}
}
