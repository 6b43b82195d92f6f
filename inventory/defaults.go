package inventory

import (
	"cmp"

	"github.com/doproxy/doproxy/inventory/schema"
)

// WithDefaults returns the backend with the default in each field that is zero and has
// one. MaxConn, Hosts and Paths stay: zero is no limit there, and none is any.
func (b Backend) WithDefaults() Backend { return schema.WithDefaults(b) }

// Values of Policy.ScaleInOrder: which of otherwise equal droplets leave first.
const (
	NewestFirst = "newest"
	OldestFirst = "oldest"
	// DearestFirst goes by what a droplet costs for its capacity, LeastLoadedFirst by its sessions for its capacity.
	DearestFirst     = "dearest"
	LeastLoadedFirst = "least-loaded"
	// KeepSpread leaves as many droplets in each region.
	KeepSpread = "spread"
)

// ScaleInOrders are the values of Policy.ScaleInOrder, the default first.
var ScaleInOrders = schema.OneOf[Policy]("scale_in_order")

// WithDefaults returns the policy with the default in each field that is zero.
func (p Policy) WithDefaults() Policy { return schema.WithDefaults(p) }

// Limits of a cluster for which nobody has set any. They are far above what a first cluster needs,
// and bound what a mistake or a stolen credential can cost.
var (
	DefaultDroplets      = schema.Declared[Limits, int]("droplets", "initial")
	DefaultCreatesHourly = schema.Declared[Limits, int]("creates_hourly", "initial")
)

// WithDefaults returns the limits with the default in Droplets and CreatesHourly if they are not
// set, or with twice the number of droplets that the cluster has if that is more.
func (l Limits) WithDefaults(droplets int) Limits {
	return l.Or(Limits{Droplets: new(max(DefaultDroplets, 2*droplets)), CreatesHourly: new(max(DefaultCreatesHourly, 2*droplets))})
}

// Or returns the limits with Droplets and CreatesHourly of others if they are not set.
func (l Limits) Or(others Limits) Limits {
	l.Droplets = cmp.Or(l.Droplets, others.Droplets)
	l.CreatesHourly = cmp.Or(l.CreatesHourly, others.CreatesHourly)
	return l
}

// WithDefaults returns the ingress with the default in each duration that is zero.
func (i Ingress) WithDefaults() Ingress { return schema.WithDefaults(i) }

// DefaultTTL is the DNSName.TTL of a name that has none, in seconds.
var DefaultTTL = schema.Declared[DNSName, int]("ttl", "default")

// Normalize gives a specification the one form in which it is kept, so that equal ones can be compared.
func (s *PoolSpec) Normalize() {
	s.normalizeContainer()
	s.normalizeWorker()
	s.Template.NameVariants()
	s.Backend.normalizeRoutes()
	if s.Members != nil {
		s.Max = 0 // no version of doproxy can create a droplet for the pool
	}
	if s.Autoscaling != nil {
		s.Autoscaling.Mode = cmp.Or(s.Autoscaling.Mode, AutoscalingAdvise)
	}
	if s.Healing != nil && *s.Healing == (Healing{}) {
		s.Healing = nil
	}
	if s.Firewall != nil && len(s.Firewall.Inbound) == 0 {
		s.Firewall = nil
	}
	if s.Rollout != nil && len(s.Rollout.checks()) == 0 {
		s.Rollout.Checks = nil
	}
	if s.Rollout != nil && *s.Rollout == (RolloutPolicy{}) {
		s.Rollout = nil
	}
}
