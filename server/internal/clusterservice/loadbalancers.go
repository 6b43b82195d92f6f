package clusterservice

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/etcdrepair"
	"github.com/doproxy/doproxy/internal/model/launchedetcd"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const balancersPrefix = "settings.load_balancers."

// checkLoadBalancers rejects a change of load_balancers that the leader could not carry out. settings may be nil.
func (s *Service) checkLoadBalancers(ctx context.Context, st *inventory.State, settings *pb.Settings) error {
	if settings.GetLoadBalancers() == nil {
		return nil
	}
	was, is := cmp.Or(st.Settings.LoadBalancers, &inventory.LoadBalancers{}), api.SettingsFromProto(settings).LoadBalancers
	if err := s.checkLaunchedEtcd(ctx, st, was, is); err != nil {
		return err
	}

	var regions []string
	for m := range st.Members.Values() {
		if m.Region != "" {
			regions = append(regions, m.Region)
		}
	}
	slices.Sort(regions)
	switch {
	case is.Count == 0 && !is.Disabled:
		return api.Invalid(balancersPrefix+"count", 0, "must be the number of load balancers, such as 3: the cluster has no count yet")
	case len(regions) == 0:
		return nil
	case is.Region != was.Region && !slices.Contains(regions, is.Region):
		return api.Invalid(balancersPrefix+"region", is.Region, "must stay "+regions[0]+", because a reserved IP cannot leave its region")
	}
	return s.checkSizeAndImage(ctx, st, was, is, regions[0])
}

// checkSizeAndImage rejects a new size or image that DigitalOcean does not offer. region is that of the existing nodes.
func (s *Service) checkSizeAndImage(ctx context.Context, st *inventory.State, was, is *inventory.LoadBalancers, region string) error {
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
		Region: cmp.Or(is.Region, region), Size: is.Size, Image: cmp.Or(is.Image, "debian-13-x64"),
	}}}
	for _, c := range s.Forecaster.CheckTemplates(ctx, st, probe) {
		field := strings.TrimPrefix(c.Parameters[condition.ParameterField], "template.")
		if c.Type == condition.TemplateUnusable && c.Fix != "" && changed[field] != "" {
			return api.Invalid(balancersPrefix+field, changed[field], "cannot be used: "+c.Parameters[condition.ParameterReason])
		}
	}
	return nil
}

// checkLaunchedEtcd rejects a change of load_balancers that a launched etcd cannot follow. A value that stays is checked only when
// replacement is turned on, so that it blocks no other change of the settings.
func (s *Service) checkLaunchedEtcd(ctx context.Context, st *inventory.State, was, is *inventory.LoadBalancers) error {
	name := launchedetcd.Name(st)
	if name == "" {
		return nil
	}
	turnsOn := is.IsEnabled() && !was.IsEnabled()
	hasNewCount := turnsOn || is.Count != was.Count
	hasNewImage := turnsOn || is.Image != was.Image

	if hasNewCount && is.Count > etcdrepair.MaxMembers {
		return api.Invalid(balancersPrefix+"count", is.Count,
			fmt.Sprintf("must be 1 to %d with etcd, because each load balancer is a voter", etcdrepair.MaxMembers))
	}
	if hasNewImage && !launchedetcd.CanRunOn(is.Image) {
		return api.Invalid(balancersPrefix+"image", is.Image, "cannot run etcd, which needs Debian 13: use debian-13-x64")
	}
	if node := launchedetcd.OutdatedNode(st); turnsOn && node != "" {
		return api.Invalid(balancersPrefix+"disabled", false,
			"must stay true while "+node+" runs an older version of doproxy: "+launchedetcd.TurnOnFix(st))
	}

	needsSecondMember := hasNewCount && is.IsEnabled() && is.Count > 1
	if needsSecondMember && s.hasOneEtcdVoter(ctx) {
		return api.Invalid(balancersPrefix+"count", is.Count,
			"needs more members than etcd's only one, to which the leader adds none: "+launchedetcd.GrowFix(name))
	}
	return nil
}

// hasOneEtcdVoter asks etcd instead of counting nodes, because launch stores a higher count after it has added etcd's members, and before
// their agents join.
func (s *Service) hasOneEtcdVoter(ctx context.Context) bool {
	return s.EtcdStatus != nil && s.EtcdStatus(ctx).Voters() == 1
}
