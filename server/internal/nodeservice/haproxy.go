package nodeservice

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Render implements pb.NodeServiceServer.
func (s *Service) Render(ctx context.Context, _ *pb.RenderRequest) (*pb.RenderResponse, error) {
	config, path, err := s.Local.Render(ctx)
	if err != nil {
		return nil, &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonRenderFailed, Subject: api.NodeName(s.Store.Node), Cause: err,
			Message: "there is no valid configuration to show: " + err.Error()}
	}
	return &pb.RenderResponse{Config: string(config), Path: path}, nil
}

// GetTemplateData implements pb.NodeServiceServer.
func (s *Service) GetTemplateData(ctx context.Context, _ *pb.GetTemplateDataRequest) (*pb.GetTemplateDataResponse, error) {
	cfg, err := s.Local.TemplateData(ctx)
	if err != nil {
		return nil, &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonRenderFailed, Subject: api.NodeName(s.Store.Node), Cause: err,
			Message: "there is nothing to render yet: " + err.Error()}
	}
	data, err := json.Marshal(cfg)
	if err != nil {
		return nil, fmt.Errorf("encoding template data as JSON: %w", err)
	}
	return &pb.GetTemplateDataResponse{Data: string(data)}, nil
}

// AcknowledgeTrail implements pb.NodeServiceServer.
func (s *Service) AcknowledgeTrail(context.Context, *pb.AcknowledgeTrailRequest) (*pb.AcknowledgeTrailResponse, error) {
	response := &pb.AcknowledgeTrailResponse{Node: api.NodeName(s.Store.Node)}
	if s.Trail != nil {
		response.Acknowledged = s.Trail.Acknowledge()
	}
	return response, nil
}

// Reload implements pb.NodeServiceServer.
func (s *Service) Reload(ctx context.Context, req *pb.ReloadRequest) (*pb.ReloadResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, s.ReloadTimeout)
	defer cancel()
	if req.GetAll() {
		return s.reloadAll(ctx)
	}
	result := &pb.ReloadResult{Node: api.NodeName(s.Store.Node)}
	if err := s.Local.Reload(ctx); err != nil {
		result.Error = err.Error()
	}
	result.Reloads = s.Local.Reloads()
	return &pb.ReloadResponse{Results: []*pb.ReloadResult{result}}, nil
}

// reloadAll reloads this node first and the others only if that succeeds, so that a bad shared template reaches one node. It waits
// until each live node has reported or gone, or ctx ends.
func (s *Service) reloadAll(ctx context.Context) (*pb.ReloadResponse, error) {
	var asked []string
	for _, n := range s.Store.Mirror.State().SortedNodes() {
		asked = append(asked, n.Name)
	}
	if err := s.Local.Reload(ctx); err != nil {
		return s.reloadStopped(asked, err), nil
	}
	id, rev, err := s.broadcastReload(ctx)
	if err != nil {
		return nil, err
	}
	s.Store.RecordEvent(ctx, inventory.Event{Type: condition.ReloadRequested, Node: s.Store.Node, Message: "reload of all nodes requested"})
	st, _ := s.Store.Await(ctx, rev)
	err = s.Store.Follow(ctx, func(now *inventory.State) (bool, error) {
		st = now
		for _, name := range asked {
			if n := st.Nodes.Get(name); n != nil && n.Reloaded < id {
				return false, nil
			}
		}
		return true, nil
	})
	if err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return nil, err
	}
	resp := &pb.ReloadResponse{}
	for _, name := range asked {
		result := &pb.ReloadResult{Node: api.NodeName(name)}
		switch n := st.Nodes.Get(name); {
		case n == nil:
			result.Error = "the node stopped responding"
		case n.Reloaded < id:
			result.Error = "the node has not reported the result of its reload"
			if n.Error != "" {
				result.Error += ": " + n.Error
			}
			result.Reloads = n.Reloads
		default:
			result.Error, result.Reloads = cmp.Or(n.ReloadError, n.Error), n.Reloads
		}
		resp.Results = append(resp.Results, result)
	}
	return resp, nil
}

// reloadStopped returns the results of a cluster-wide reload that failed on this node.
func (s *Service) reloadStopped(asked []string, refused error) *pb.ReloadResponse {
	response := &pb.ReloadResponse{}
	if !slices.Contains(asked, s.Store.Node) { // its report is late
		asked = slices.Sorted(slices.Values(append(asked, s.Store.Node)))
	}
	why := "not reloaded, because " + s.Store.Node + " failed to reload first and kept its old configuration"
	for _, name := range asked {
		result := &pb.ReloadResult{Node: api.NodeName(name), Error: why}
		if name == s.Store.Node {
			result.Error, result.Reloads = refused.Error(), s.Local.Reloads()
		} else if n := s.Store.Mirror.State().Nodes.Get(name); n != nil {
			result.Reloads = n.Reloads
		}
		response.Results = append(response.Results, result)
	}
	return response
}

// broadcastReload asks all other nodes for a reload.
func (s *Service) broadcastReload(ctx context.Context) (id string, rev inventory.Revision, err error) {
	return s.Store.Broadcast(ctx, s.Store.Keys.Reload(), "requesting a reload", func(_ inventory.KV, id string, now time.Time) inventory.Op {
		return inventory.PutReload(s.Store.Keys, id, s.Store.Node, now)
	})
}

// Local is this node's HAProxy. Its methods are safe for concurrent use.
type Local interface {
	// Reload renders the configuration, checks it and reloads HAProxy with it.
	// Its error says why the old worker still serves.
	Reload(ctx context.Context) error
	// Render returns the configuration and its path, without writing it.
	Render(ctx context.Context) (config []byte, path string, err error)
	// TemplateData returns the template's input.
	TemplateData(ctx context.Context) (haproxy.Config, error)
	// Reloads counts all reloads that the agent made.
	Reloads() int64
	// ReplacementWarning returns a warning to show before doproxy replaces the running configuration. It is usually empty.
	ReplacementWarning() string
}
