package nodeservice

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/condition"
	"github.com/doproxy/doproxy/server/internal/paging"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// GetNode implements pb.NodeServiceServer.
func (s *Service) GetNode(ctx context.Context, req *pb.GetNodeRequest) (*pb.Node, error) {
	id, err := api.ParseNode("name", req.GetName())
	if err != nil {
		return nil, err
	}
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	if ids := api.NodeIDs(st); !slices.Contains(ids, id) {
		return nil, apierror.NodeNotFound(id, ids)
	}
	return s.describer(ctx, st)(id), nil
}

// describer returns a function that describes a node with its problems.
func (s *Service) describer(ctx context.Context, st *inventory.State) func(id string) *pb.Node {
	now := time.Now()
	health := condition.DiagnoseNodes(st, s.Conditions(), auth.FromContext(ctx), now)
	return func(id string) *pb.Node {
		m := api.NodeToProto(st, id, now)
		m.Diagnosis = condition.NodeDiagnosis(health, id)
		return m
	}
}

// ListNodes implements pb.NodeServiceServer.
func (s *Service) ListNodes(ctx context.Context, req *pb.ListNodesRequest) (*pb.ListNodesResponse, error) {
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	nodes, next, err := paging.Page(api.NodeIDs(st), func(id string) string { return id }, s.describer(ctx, st),
		paging.Request{Listing: "nodes", Size: req.GetPageSize(), DefaultSize: 100, MaxSize: 1000, Token: req.GetPageToken()})
	if err != nil {
		return nil, err
	}
	return &pb.ListNodesResponse{Nodes: nodes, NextPageToken: next}, nil
}

// DeleteNode implements pb.NodeServiceServer.
func (s *Service) DeleteNode(ctx context.Context, req *pb.DeleteNodeRequest) (*emptypb.Empty, error) {
	name, err := api.ParseNode("name", req.GetName())
	if err != nil {
		return nil, err
	}
	m := txn.For(req, "forget "+name)
	_, err = txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[struct{}], err error) {
		if st.Nodes.Get(name) != nil {
			return d, nodeAlive(name)
		}
		member, err := s.Store.FindMember(st, name)
		if err != nil {
			return d, err
		}
		d.Txn.Add(inventory.Delete(s.Store.Keys, member))
		d.Txn.Guards = append(d.Txn.Guards, inventory.Guard{Key: s.Store.Keys.Node(name)}) // it must still be unresponsive
		d.Event = &inventory.Event{Type: inventory.EventNodeForgotten, Node: name, Message: "the node was removed from the cluster, by request"}
		return d, nil
	})
	if err != nil {
		return nil, err
	}
	return &emptypb.Empty{}, nil
}
