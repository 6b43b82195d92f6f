package dropletservice

import (
	"context"
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// AnnounceCommand implements pb.DropletServiceServer.
func (s *Service) AnnounceCommand(_ context.Context, req *pb.AnnounceCommandRequest) (*pb.AnnounceCommandResponse, error) {
	name, err := api.ParsePool("pool", req.GetPool())
	if err != nil {
		return nil, err
	}
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	p, err := s.Store.FindManagedPool(st, name, "")
	if err != nil {
		return nil, err
	}
	d := st.Droplets.Get(req.GetDroplet())
	switch {
	case p.Template.Container == nil:
		return nil, api.Invalid("pool", name, "has no template.container: use `doproxy ssh`")
	case req.GetDroplet() == "":
		if d = chooseDroplet(st, p); d == nil {
			return nil, api.Invalid("pool", name, "has no droplet that serves its current release: scale it up, or name a droplet")
		}
	case d == nil || d.Pool != name:
		return nil, api.Invalid("droplet", req.GetDroplet(), "is not in pool "+name+": see `doproxy droplet list`")
	}
	return &pb.AnnounceCommandResponse{Droplet: d.Name}, nil
}

// chooseDroplet returns the healthiest serving droplet of a pool's current release, or nil. Until a rollout completes, it prefers the
// previous release, because the new one may yet fail.
func chooseDroplet(st *inventory.State, p *inventory.Pool) (best *inventory.Droplet) {
	releases := [][]string{p.Template.Hashes(), {""}} // an adopted droplet has no hash
	if stable := release.Fallback(st, p); stable != nil && stable.Template.Container != nil {
		releases = slices.Insert(releases, 0, stable.Template.Hashes())
	}
	for _, hashes := range releases {
		for _, d := range st.PoolDroplets(p.Name) {
			if d.Phase == inventory.Serving && slices.Contains(hashes, d.TemplateHash) && (best == nil || st.CountDown(d) < st.CountDown(best)) {
				best = d
			}
		}
		if best != nil {
			break
		}
	}
	return best
}
