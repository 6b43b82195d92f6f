package server

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// GetNode implements pb.NodeServiceServer.
func (s *Server) GetNode(_ context.Context, req *pb.GetNodeRequest) (*pb.Node, error) {
	id, err := api.ParseNode("name", req.GetName())
	if err != nil {
		return nil, err
	}
	st, err := s.state()
	if err != nil {
		return nil, err
	}
	if ids := api.NodeIDs(st); !slices.Contains(ids, id) {
		return nil, nodeNotFound(id, ids)
	}
	return api.NodeToProto(st, id, time.Now()), nil
}

// ListNodes implements pb.NodeServiceServer.
func (s *Server) ListNodes(_ context.Context, req *pb.ListNodesRequest) (*pb.ListNodesResponse, error) {
	st, err := s.state()
	if err != nil {
		return nil, err
	}
	now := time.Now()
	nodes, next, err := page(api.NodeIDs(st), func(id string) string { return id },
		func(id string) *pb.Node { return api.NodeToProto(st, id, now) },
		paging{within: "nodes", size: req.GetPageSize(), usual: 100, most: 1000, token: req.GetPageToken()})
	if err != nil {
		return nil, err
	}
	return &pb.ListNodesResponse{Nodes: nodes, NextPageToken: next}, nil
}

// DeleteNode implements pb.NodeServiceServer.
func (s *Server) DeleteNode(ctx context.Context, req *pb.DeleteNodeRequest) (*emptypb.Empty, error) {
	name, err := api.ParseNode("name", req.GetName())
	if err != nil {
		return nil, err
	}
	m := mutation{target: "forget " + name, dry: req.GetValidateOnly()}
	_, err = change(ctx, s, m, func(st *inventory.State) (d decision[struct{}], err error) {
		if st.Nodes.Get(name) != nil {
			return d, nodeAlive(name)
		}
		member, err := s.memberToChange(st, name)
		if err != nil {
			return d, err
		}
		d.txn.Add(inventory.Delete(s.keys, member))
		d.txn.Guards = append(d.txn.Guards, inventory.Guard{Key: s.keys.Node(name)}) // it is still silent
		d.event = &inventory.Event{Type: inventory.EventNodeForgotten, Node: name, Message: "the node was removed from the cluster, by request"}
		return d, nil
	})
	if err != nil {
		return nil, err
	}
	return &emptypb.Empty{}, nil
}

// laggingNodes are the live nodes whose HAProxy serves and does not run the pool as it is
// on record, or does not give it its requests.
func laggingNodes(st *inventory.State, p *inventory.Pool) []*pb.LaggingNode {
	last := p.Mod
	for _, d := range st.PoolDroplets(p.Name) {
		if d.Phase == inventory.Serving {
			last = max(last, d.Mod)
		}
	}
	var out []*pb.LaggingNode
	for _, name := range slices.Sorted(st.Nodes.Keys()) {
		n := st.Nodes.Get(name)
		lost := slices.IndexFunc(n.Conditions, func(c inventory.Condition) bool { return c.Type == inventory.EventRouteLost && c.Pool == p.Name })
		if n.Applied >= last && !n.RoutesDue && lost < 0 || n.HAProxy != "running" {
			continue
		}
		m := &pb.LaggingNode{Node: api.NodeName(name)}
		switch {
		case lost >= 0:
			m.Error = n.Conditions[lost].Message
		case n.ServersApplied >= last: // HAProxy was given all of it
			m.Error = n.Error
		}
		out = append(out, m)
	}
	return out
}
