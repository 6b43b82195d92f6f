package preflight

import (
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/inventory"
)

// conditions returns what will keep the pool's next droplets from being made, or from being reached. It is pure.
func (a *answer) conditions(s *inventory.State, p *inventory.Pool) []inventory.Condition {
	checked, ok := a.pools[p.Name]
	if !ok || !checked.template.Equals(&p.Template) {
		return nil // it is asked about soon
	}
	var all []inventory.Condition
	for _, f := range checked.faults {
		isOfVariant := strings.Contains(f.Field, "variants[")
		if f.Temporary && isOfVariant || f.Field == p.RefusedField {
			continue // another variant takes its place, or the refusal is reported
		}
		what := "DigitalOcean will reject new droplets"
		if isOfVariant {
			what = "DigitalOcean will reject new droplets of a variant"
		}
		c := newCondition(condition.TemplateUnusable, p, f.Field, fmt.Sprintf("%s: %s: %s", what, f.Field, f.Message))
		c.Parameters[condition.ParameterReason] = f.Message
		if !f.Temporary {
			c.Fix = "change " + f.Field + " with `doproxy apply`"
		}
		all = append(all, c)
	}
	return append(all, a.separated(s, p)...)
}

func newCondition(kind inventory.EventType, p *inventory.Pool, field, message string) inventory.Condition {
	return inventory.Condition{
		Key: strings.Join([]string{string(kind), p.Name, field}, " "), Type: kind, Pool: p.Name,
		Parameters: map[string]string{condition.ParameterField: field},
	}.WithDetail(message)
}

// unreachableRegions returns a condition for each of a pool's regions that no load balancer has a route to. Check omits them, because
// the response to a change has the same warning.
func unreachableRegions(s *inventory.State, p *inventory.Pool) (all []inventory.Condition) {
	for _, u := range conflict.FindUnreachable(s, &p.PoolSpec) {
		c := newCondition(condition.TemplateUnpeered, p, u.Field, u.Problem)
		c.Fix = u.Fix
		all = append(all, c)
	}
	return all
}

// separated returns a condition for each VPC that new droplets get and that no load balancer of their region is in.
func (a *answer) separated(s *inventory.State, p *inventory.Pool) (all []inventory.Condition) {
	var seen []string
	for i, v := range p.Template.Resolve() {
		template := p.Template.Of(&v)
		next := a.vpcOf(&template)
		near := a.balancersIn(v.Region)
		if next == nil || len(near) == 0 || slices.Contains(near, next) || slices.Contains(seen, next.ID) {
			continue
		}
		there := inVPC(s, p, next)
		if template.VPC != "" && slices.ContainsFunc(there, func(d *inventory.Droplet) bool { return d.Phase == inventory.Serving }) {
			continue // the VPCs are peered
		}
		seen = append(seen, next.ID)
		why := "the default VPC of " + v.Region
		if template.VPC != "" {
			why = "as " + p.Template.FieldOf(i, "template.vpc") + " specifies"
		}
		message := fmt.Sprintf("new droplets are in VPC %s, %s, and the load balancers in %s: they cannot reach each other", describe(next), why,
			describe(near[0]))
		if len(there) > 0 {
			message += fmt.Sprintf("; already affected: %s", there[0].Name)
			if n := len(there) - 1; n > 0 {
				message = fmt.Sprintf("%s, and %d more", message, n)
			}
		}
		c := newCondition(condition.TemplateUnreachable, p, p.Template.FieldOf(i, "template.vpc"), message)
		c.Fix = fmt.Sprintf("set template.vpc to %s with `doproxy apply`, or to %s if the two VPCs are peered. After a new peering, %s",
			near[0].ID, next.ID, conflict.RoutesFix)
		all = append(all, c)
	}
	return all
}

func describe(v *cloud.VPC) string { return fmt.Sprintf("%s (%s)", v.Name, v.ID) }

// vpcOf returns the VPC that new droplets of a template without variants get; nil is not known.
func (a *answer) vpcOf(t *inventory.Template) *cloud.VPC {
	i := slices.IndexFunc(a.vpcs, func(v cloud.VPC) bool {
		return v.ID == t.VPC || t.VPC == "" && v.IsDefault && v.Region == t.Region
	})
	if i < 0 {
		return nil
	}
	return &a.vpcs[i]
}

// balancersIn returns the VPCs of a region that load balancers are in.
func (a *answer) balancersIn(region string) (all []*cloud.VPC) {
	for i := range a.vpcs {
		v := &a.vpcs[i]
		for _, id := range a.balancers {
			if v.ID == id && v.Region == region && !slices.Contains(all, v) {
				all = append(all, v)
			}
		}
	}
	return all
}

// inVPC returns the pool's droplets with an address of a VPC, in the order of their names.
func inVPC(s *inventory.State, p *inventory.Pool, v *cloud.VPC) (all []*inventory.Droplet) {
	for _, d := range s.PoolDroplets(p.Name) {
		if v.Range.Contains(d.PrivateIPv4) && !d.Phase.Leaving() {
			all = append(all, d)
		}
	}
	slices.SortFunc(all, func(a, b *inventory.Droplet) int { return strings.Compare(a.Name, b.Name) })
	return all
}
