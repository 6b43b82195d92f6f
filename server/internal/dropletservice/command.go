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
			return nil, api.Invalid("pool", name, "has no serving droplet with a container: scale it up, or name a droplet")
		}
	case inPool(st.KeptDroplet(req.GetDroplet()), name) != nil:
		return nil, api.Invalid("droplet", req.GetDroplet(), "is only kept for a rollback, and runs no container: use `doproxy ssh`")
	case d == nil || d.Pool != name:
		return nil, api.Invalid("droplet", req.GetDroplet(), "is not in pool "+name+": see `doproxy droplet list`")
	}
	return &pb.AnnounceCommandResponse{Droplet: d.Name}, nil
}

// chooseDroplet returns the healthiest serving droplet of a pool's current release, or nil. Until a rollout completes, it prefers the
// previous release, because the new one may yet fail. If neither serves, as while a rollback's droplets boot, any container will do.
func chooseDroplet(st *inventory.State, p *inventory.Pool) *inventory.Droplet {
	releases := [][]string{p.Template.Hashes(), {""}} // an adopted droplet has no hash
	if stable := release.Fallback(st, p); stable != nil && stable.Template.Container != nil {
		releases = slices.Insert(releases, 0, stable.Template.Hashes())
	}
	for _, hashes := range releases {
		if d := healthiest(st, p, func(d *inventory.Droplet) bool { return slices.Contains(hashes, d.TemplateHash) }); d != nil {
			return d
		}
	}
	return healthiest(st, p, func(d *inventory.Droplet) bool { return st.ContainerOf(p, d) != nil })
}

// healthiest returns the selected serving droplet that is down on the fewest nodes, or nil.
func healthiest(st *inventory.State, p *inventory.Pool, isSelected func(*inventory.Droplet) bool) (best *inventory.Droplet) {
	for _, d := range st.PoolDroplets(p.Name) {
		if d.Phase != inventory.Serving || !isSelected(d) {
			continue
		}
		if best == nil || st.CountDown(d) < st.CountDown(best) {
			best = d
		}
	}
	return best
}
