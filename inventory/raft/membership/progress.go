package membership

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/raft/consensus"
	"github.com/doproxy/doproxy/inventory/raft/transport"
	storev1 "github.com/doproxy/doproxy/proto/doproxy/store/v1"
)

// Prober asks servers how far they are with the log.
type Prober struct {
	Self    string // id of this member's server
	Version string // of doproxy
	// PinsKeys says that this member knows the others by their keys. Those of earlier versions do
	// not.
	PinsKeys bool
	Raft     *raft.Raft
	Peers    *transport.Peers
}

// Own returns how far this member is.
func (p *Prober) Own() *storev1.GetProgressResponse {
	progress := &storev1.GetProgressResponse{
		Id: p.Self, Version: p.Version, LastTerm: consensus.LastTerm(p.Raft),
		LastIndex: p.Raft.LastIndex(), AppliedIndex: p.Raft.AppliedIndex(), LastContactMs: -1, PinsKeys: p.PinsKeys,
	}
	if at := p.Raft.LastContact(); !at.IsZero() {
		progress.LastContactMs = time.Since(at).Milliseconds()
	}
	return progress
}

// Ask returns how far a server is. It fails if another one answers at its address.
func (p *Prober) Ask(ctx context.Context, s raft.Server) (*storev1.GetProgressResponse, error) {
	if string(s.ID) == p.Self {
		return p.Own(), nil
	}
	peer, err := p.Peers.At(string(s.Address))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	progress, err := peer.GetProgress(ctx, &storev1.GetProgressRequest{})
	if err == nil && progress.Id != string(s.ID) {
		err = fmt.Errorf("%s responds at %s instead of %s", progress.Id, s.Address, s.ID)
	}
	return progress, err
}

// CheckNodeName refuses the name of a node whose member is alive. Servers are those of
// the configuration.
func (p *Prober) CheckNodeName(ctx context.Context, node string, servers []raft.Server, nodeOf func(raft.ServerID) string) error {
	for _, s := range servers {
		if nodeOf(s.ID) != node {
			continue
		}
		if _, err := p.Ask(ctx, s); err == nil {
			return inventory.Refuse("a member of node %s is alive at %s: give this node another name (`node` in doproxy.yml), "+
				"or first `doproxy cluster member delete %[1]s`", node, s.Address)
		}
	}
	return nil
}
