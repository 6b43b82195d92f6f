package storeservice

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// parseMember reads "nodes/{node}", or a member's id, from the request's field.
func parseMember(field, name string) (string, error) {
	member := strings.TrimPrefix(name, "nodes/")
	if name != "" && member == "" || strings.ContainsAny(member, "/ ") {
		return "", api.Invalid(field, name, `must be "nodes/" and a node's name, or a member's id (doproxy cluster member list lists both)`)
	}
	if name == "" {
		return "", api.Invalid(field, name, `is missing: use "nodes/" and the node's name, such as nodes/lb-1`)
	}
	return member, nil
}

// withoutMember removes a member from m, by node name or ID.
func withoutMember(m inventory.Membership, name string) (gone inventory.StoreMember, left inventory.Membership, err error) {
	found := matching(m.Members, func(one inventory.StoreMember) bool { return one.Node == name })
	if len(found) == 0 {
		found = matching(m.Members, func(one inventory.StoreMember) bool { return one.ID == name })
	}
	switch {
	case len(found) == 0:
		return gone, left, notMember(name, m)
	case len(found) > 1:
		ids := make([]string, len(found))
		for i, one := range found {
			ids[i] = one.ID
		}
		return gone, left, storeRefused(name, fmt.Sprintf("node %s has %d members, %s: name the one to remove by its id", name, len(found),
			strings.Join(ids, ", ")))
	}
	gone = found[0]
	left = inventory.Membership{Cluster: m.Cluster, Members: matching(
		m.Members, func(one inventory.StoreMember) bool { return one.ID != gone.ID })}
	voters, healthy := votersOf(left)
	left.Tolerates = max(0, healthy-quorum(voters))
	return gone, left, nil
}

// removalETag covers the members, their votes and the loss of quorum. Other changes in health do not affect it.
func removalETag(gone inventory.StoreMember, left inventory.Membership, stops bool) string {
	m := &pb.RemoveMemberResponse{Removed: &pb.Member{Id: gone.ID, Voter: gone.Voter}, Remaining: &pb.Membership{}, LosesQuorum: stops}
	for _, one := range api.SortedMembers(left.Members) {
		m.Remaining.Members = append(m.Remaining.Members, &pb.Member{Id: one.ID, Voter: one.Voter})
	}
	return api.MessageETag(m)
}

func notMember(name string, m inventory.Membership) error {
	var known []string
	for _, one := range api.SortedMembers(m.Members) {
		known = append(known, one.Node)
	}
	return &api.Error{Code: codes.NotFound, Reason: api.ReasonNodeNotFound, Metadata: map[string]string{"node": name},
		Missing: []string{api.NodeName(name)},
		Message: fmt.Sprintf("the store has no member %q: it has %s", name, cmp.Or(strings.Join(known, ", "), "none"))}
}

func matching(members []inventory.StoreMember, fits func(inventory.StoreMember) bool) (out []inventory.StoreMember) {
	for _, one := range members {
		if fits(one) {
			out = append(out, one)
		}
	}
	return out
}

func votersOf(m inventory.Membership) (voters, healthy int) {
	for _, one := range m.Members {
		if one.Voter {
			voters++
			if one.Healthy {
				healthy++
			}
		}
	}
	return voters, healthy
}

func quorum(voters int) int { return voters/2 + 1 }

// leaderOf returns the leader's resource name, or "".
func leaderOf(m inventory.Membership) string {
	for _, one := range m.Members {
		if one.Leader {
			return api.NodeName(one.Node)
		}
	}
	return ""
}

// forgetRemovedNode deletes the member record of a node that was removed from the Raft store, and so can no longer write. The record
// stays if left, the remaining members, includes that node with a new disk.
func (s *Service) forgetRemovedNode(ctx context.Context, name string, left inventory.Membership) error {
	isLeft := slices.ContainsFunc(left.Members, func(m inventory.StoreMember) bool { return m.Node == name })
	if isLeft || s.StoreName != "raft" || s.Store.Mirror.State().Members.Get(name) == nil {
		return nil
	}
	_, err := txn.Run(ctx, s.Store, txn.Mutation{Target: "forget " + name}, func(st *inventory.State) (d txn.Decision[struct{}], err error) {
		member, err := s.Store.FindMember(st, name)
		if err != nil {
			return d, err
		}
		d.Txn.Add(inventory.Delete(s.Store.Keys, member))
		return d, nil
	})
	return err
}
