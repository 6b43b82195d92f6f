package web

import (
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/ui/view"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// matchingPools returns the pools whose name, routes, image or problems contain every word of a query, problems first.
func (c cluster) matchingPools(query string) []*pb.Pool {
	problems := map[string]string{}
	for _, worst := range c.Findings {
		for _, f := range worst.All() {
			if f.Tone != view.Quiet {
				problems[f.About] += " " + f.Message
			}
		}
	}
	pools := slices.Clone(c.Status.GetPools())
	if terms := strings.Fields(strings.ToLower(query)); len(terms) > 0 {
		pools = slices.DeleteFunc(pools, func(p *pb.Pool) bool {
			fields := append(poolCard{Pool: p}.routes(), view.ID(p.GetName()), p.GetTemplate().GetContainer().GetImage(), problems[p.GetName()])
			text := strings.ToLower(strings.Join(fields, " "))
			return slices.ContainsFunc(terms, func(term string) bool { return !strings.Contains(text, term) })
		})
	}
	return view.ProblemsFirst(c.Traffic, pools, func(p *pb.Pool) view.Cell {
		state := view.PoolState(p)
		if state.Tone != view.Bad && problems[p.GetName()] != "" {
			state.Tone = view.Warn
		}
		return state
	})
}
