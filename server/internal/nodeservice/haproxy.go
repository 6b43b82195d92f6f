package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"
	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Render implements pb.NodeServiceServer.
func (s *Server) Render(ctx context.Context, _ *pb.RenderRequest) (*pb.RenderResponse, error) {
	config, path, err := s.local.Render(ctx)
	if err != nil {
		return nil, &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonRenderFailed, Subject: api.NodeName(s.node), Cause: err,
			Message: "there is no valid configuration to show: " + err.Error()}
	}
	return &pb.RenderResponse{Config: string(config), Path: path}, nil
}

// GetTemplateData implements pb.NodeServiceServer.
func (s *Server) GetTemplateData(ctx context.Context, _ *pb.GetTemplateDataRequest) (*pb.GetTemplateDataResponse, error) {
	cfg, err := s.local.TemplateData(ctx)
	if err != nil {
		return nil, &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonRenderFailed, Subject: api.NodeName(s.node), Cause: err,
			Message: "there is nothing to render yet: " + err.Error()}
	}
	data, err := json.Marshal(cfg)
	if err != nil {
		return nil, fmt.Errorf("encoding template data as JSON: %w", err)
	}
	return &pb.GetTemplateDataResponse{Data: string(data)}, nil
}

// AcknowledgeTrail implements pb.NodeServiceServer.
func (s *Server) AcknowledgeTrail(context.Context, *pb.AcknowledgeTrailRequest) (*pb.AcknowledgeTrailResponse, error) {
	response := &pb.AcknowledgeTrailResponse{Node: api.NodeName(s.node)}
	if s.trail != nil {
		response.Acknowledged = s.trail.Acknowledge()
	}
	return response, nil
}

// Reload implements pb.NodeServiceServer.
func (s *Server) Reload(ctx context.Context, req *pb.ReloadRequest) (*pb.ReloadResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, s.reloadTimeout)
	defer cancel()
	if req.GetAll() {
		return s.reloadAll(ctx)
	}
	result := &pb.ReloadResult{Node: api.NodeName(s.node)}
	if err := s.local.Reload(ctx); err != nil {
		result.Error = err.Error()
	}
	result.Reloads = s.local.Reloads()
	return &pb.ReloadResponse{Results: []*pb.ReloadResult{result}}, nil
}

// reloadAll reloads this node's HAProxy and, if that one takes its configuration, those of all others: a mistake in a
// template that all share reaches one node. It waits until each node that lives now has reported it, or is gone, or ctx ends.
func (s *Server) reloadAll(ctx context.Context) (*pb.ReloadResponse, error) {
	var asked []string
	for _, n := range s.mirror.State().SortedNodes() {
		asked = append(asked, n.Name)
	}
	if err := s.local.Reload(ctx); err != nil {
		return s.reloadStopped(asked, err), nil
	}
	id, rev, err := s.orderReload(ctx)
	if err != nil {
		return nil, err
	}
	s.recordEvent(ctx, inventory.Event{Type: EventReloadRequested, Node: s.node, Message: "reload of all nodes requested"})
	st, _ := s.await(ctx, rev)
	err = s.follow(ctx, func(now *inventory.State) (bool, error) {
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

// reloadStopped returns the results of a reload of all nodes that the first one, this one, refused.
func (s *Server) reloadStopped(asked []string, refused error) *pb.ReloadResponse {
	response := &pb.ReloadResponse{}
	if !slices.Contains(asked, s.node) { // its report is late
		asked = slices.Sorted(slices.Values(append(asked, s.node)))
	}
	why := "not reloaded, because " + s.node + " failed to reload first and kept its old configuration"
	for _, name := range asked {
		result := &pb.ReloadResult{Node: api.NodeName(name), Error: why}
		if name == s.node {
			result.Error, result.Reloads = refused.Error(), s.local.Reloads()
		} else if n := s.mirror.State().Nodes.Get(name); n != nil {
			result.Reloads = n.Reloads
		}
		response.Results = append(response.Results, result)
	}
	return response
}

// orderReload asks all other nodes for a reload.
func (s *Server) orderReload(ctx context.Context) (id string, rev inventory.Revision, err error) {
	return s.order(ctx, s.keys.Reload(), "requesting a reload", func(_ inventory.KV, id string, now time.Time) inventory.Op {
		return inventory.PutReload(s.keys, id, s.node, now)
	})
}

// order writes a record with an id that sorts after all before it, so that who
// reports a later one has seen to this one too. put makes it; before is the one
// that it replaces.
func (s *Server) order(ctx context.Context, key, what string, put func(before inventory.KV, id string, now time.Time) inventory.Op) (
	id string, rev inventory.Revision, err error) {
	if st := s.mirror.State(); inventory.Untrusted(st.Err) {
		return "", 0, untrusted(st.Err)
	}
	for range maxTries {
		kv, err := s.get(ctx, key)
		if err != nil {
			return "", 0, err
		}
		var before struct{ ID string }
		if kv.Mod != 0 {
			// One that cannot be read orders nothing: it is replaced.
			_ = json.Unmarshal(kv.Value, &before)
		}
		now := time.Now().UTC().Truncate(time.Millisecond)
		id := laterID(before.ID, now)
		var txn inventory.Txn
		txn.Add(inventory.Guard{Key: kv.Key, Mod: kv.Mod}, put(kv, id, now))
		rev, err := s.commit(ctx, txn)
		if err == nil {
			return id, rev, nil
		} else if !errors.Is(err, inventory.ErrConflict) {
			return "", 0, uncommitted(err, "")
		}
	}
	return "", 0, fmt.Errorf("%s: %w", what, inventory.ErrConflict)
}

// laterID is a ULID of now, or of just after the one before where the clock of
// whoever wrote that runs ahead.
func laterID(before string, now time.Time) string {
	ms := ulid.Timestamp(now)
	if old, err := ulid.ParseStrict(before); err == nil && old.Time() >= ms {
		ms = old.Time() + 1
	}
	return ulid.MustNew(ms, ulid.DefaultEntropy()).String()
}
