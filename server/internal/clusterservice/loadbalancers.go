package clusterservice

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// checkLoadBalancers rejects a change of load_balancers that the leader could not carry out. settings may be nil.
func (s *Service) checkLoadBalancers(ctx context.Context, st *inventory.State, settings *pb.Settings) error {
	const prefix = "settings.load_balancers."
	if settings.GetLoadBalancers() == nil {
		return nil
	}
	was, is := cmp.Or(st.Settings.LoadBalancers, &inventory.LoadBalancers{}), api.SettingsFromProto(settings).LoadBalancers
	var regions []string
	for m := range st.Members.Values() {
		if m.Region != "" {
			regions = append(regions, m.Region)
		}
	}
	slices.Sort(regions)
	switch {
	case is.Count == 0 && !is.Disabled:
		return api.Invalid(prefix+"count", 0, "must be the number of load balancers, such as 3: the cluster has no count yet")
	case len(regions) == 0:
		return nil
	case is.Region != was.Region && !slices.Contains(regions, is.Region):
		return api.Invalid(prefix+"region", is.Region, "must stay "+regions[0]+", because a reserved IP cannot leave its region")
	}
	// A restored or unchanged value may have been withdrawn since, which the leader handles.
	changed := map[string]string{}
	if is.Size != was.Size {
		changed["size"] = is.Size
	}
	if is.Image != was.Image && was.Count > 0 {
		changed["image"] = is.Image
	}
	if len(changed) == 0 {
		return nil
	}
	probe := &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "load_balancers", Max: is.Count, Template: inventory.Template{
		Region: cmp.Or(is.Region, regions[0]), Size: is.Size, Image: cmp.Or(is.Image, "debian-13-x64"),
	}}}
	for _, c := range s.Forecaster.CheckTemplates(ctx, st, probe) {
		field := strings.TrimPrefix(c.Parameters[condition.ParameterField], "template.")
		if c.Type == condition.TemplateUnusable && c.Fix != "" && changed[field] != "" {
			_, why, _ := strings.Cut(c.Message, "template."+field+": ")
			return api.Invalid(prefix+field, changed[field], "cannot be used: "+why)
		}
	}
	return nil
}
