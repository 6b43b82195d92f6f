package server

import (
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
)

// knownToAll refuses a change that asks for what a live node of an older version ignores: who asked would go by a promise that the
// leader, or that node's HAProxy, does not keep.
func knownToAll(st *inventory.State, ops []inventory.Op) error {
	skew := st.SkewOf(ops)
	if skew == nil {
		return nil
	}
	names := make([]string, len(skew.Nodes))
	for i, n := range skew.Nodes {
		names[i] = n.Name
	}
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonVersionSkew, Subject: api.NodeName(names[0]),
		Message: skew.Text(st.Leader.Name), Claim: api.NothingChanged, Advice: skew.Fix(),
		Metadata: map[string]string{"node": strings.Join(names, ",")}}
}

// versionSkew returns the condition that nodes ignore something of the inventory, of which own is what the caller may see.
func versionSkew(st, own *inventory.State) []inventory.Condition {
	skew := own.Skew()
	if skew == nil {
		return nil
	}
	c := inventory.Condition{Type: inventory.EventVersionSkew, Message: skew.Text(st.Leader.Name), Fix: skew.Fix()}
	c.Key = string(c.Type)
	for _, n := range skew.Nodes {
		if n.Started.After(c.Since) {
			c.Since = n.Started
		}
	}
	return []inventory.Condition{c}
}
