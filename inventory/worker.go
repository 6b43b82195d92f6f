package inventory

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory/schema"
)

// workerBackend has no routes, and checks the droplet's status unit. That fails for at least five seconds after the container exits, so
// two checks notice a restart. Rise keeps the droplet down until the nodes have reported that.
var workerBackend = Backend{TargetOnly: true, HealthPort: statusUnitPort, HealthPath: "/health", Fall: 2, Rise: 4}

func (s *PoolSpec) normalizeWorker() {
	if b := &s.Backend; s.Worker {
		b.TargetOnly, b.Fall, b.Rise = true, cmp.Or(b.Fall, workerBackend.Fall), cmp.Or(b.Rise, workerBackend.Rise)
		b.HealthPort, b.HealthPath = cmp.Or(b.HealthPort, workerBackend.HealthPort), cmp.Or(b.HealthPath, workerBackend.HealthPath)
	}
}

// checkWorker rejects the settings that need requests.
func (all *violations) checkWorker(s *PoolSpec) {
	const fix = "does not apply to a worker pool, which takes no requests: remove it"
	const useCommand = fix + ", and check the worker with template.container.health_command"
	all.check(s.Template.Container != nil, "worker", true,
		"requires template.container: set it, or use backend.target_only for droplets with their own health endpoint")
	for _, f := range schema.Of(reflect.TypeFor[Backend]()) {
		given, implied := f.In(&s.Backend), f.In(&workerBackend)
		isAllowed := f.HasTrait("worker") || reflect.DeepEqual(given.Interface(), implied.Interface())
		advice := fix
		if strings.HasPrefix(f.Name, "health_") {
			advice = useCommand
		}
		all.check(given.IsZero() || isAllowed, "backend."+f.Name, "", advice)
	}
	all.check(len(s.Rollout.checks()) == 0, "rollout.checks", "", useCommand)
	all.check(s.maxErrorRateText() == "", "rollout.max_error_rate", s.maxErrorRateText(), fix)
	if r := s.Rollout; r != nil && r.Canary != nil {
		all.check(r.Canary.MinRequests == 0, "rollout.canary.min_requests", r.Canary.MinRequests, fix)
	}
	a := s.Autoscaling
	if a == nil {
		return
	}
	const useMetrics = fix + ", and use autoscaling.metrics of type cpu or prometheus"
	all.check(a.RequestsPerSecond == 0, "autoscaling.requests_per_second", a.RequestsPerSecond, useMetrics)
	all.check(a.Concurrency == 0, "autoscaling.concurrency", a.Concurrency, useMetrics)
	canWake := len(a.Schedules) > 0 || slices.ContainsFunc(a.Metrics, func(m ScalingMetric) bool { return m.Type == MetricPrometheus })
	all.check(!s.StartsOnDemand() || canWake, "min", s.Min,
		"must be 1 or more: only a prometheus metric or a schedule can scale a worker pool up from zero")
}
