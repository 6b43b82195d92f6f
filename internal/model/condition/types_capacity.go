package condition

import "github.com/doproxy/doproxy/inventory"

// Types about autoscaling, limits, variants and regions.
const (
	AutoscalerFailing       inventory.EventType = "autoscaler.failing"
	AutoscalerLimited       inventory.EventType = "autoscaler.limited"
	AutoscalerMissingMetric inventory.EventType = "autoscaler.missing_metric"
	AutoscalerMissingSample inventory.EventType = "autoscaler.missing_sample"
	AutoscalerNoRequests    inventory.EventType = "autoscaler.no_requests"
	AutoscalerSlow          inventory.EventType = "autoscaler.slow"
	LimitAccount            inventory.EventType = "limit.account"
	LimitCostHourly         inventory.EventType = "limit.cost_hourly"
	LimitCreatesHourly      inventory.EventType = "limit.creates_hourly"
	LimitDroplets           inventory.EventType = "limit.droplets"
	LimitLeavePercent       inventory.EventType = "limit.leave_percent"
	LimitMax                inventory.EventType = "limit.max"
	VariantNone             inventory.EventType = "variant.none"
	VariantPrices           inventory.EventType = "variant.prices"
	VariantRefused          inventory.EventType = "variant.refused"
	RegionBack              inventory.EventType = "region.back"
	RegionOutage            inventory.EventType = "region.outage"
	RebalanceWaiting        inventory.EventType = "rebalance.waiting"
	ForecastCostUnknown     inventory.EventType = "forecast.cost_unknown"

	RegionRecovered inventory.EventType = "region.recovered"
	GuardConfirmed  inventory.EventType = "guard.confirmed"
)

var capacityTypes = []Entry{
	{
		Type: AutoscalerFailing, Kind: Condition, Severity: Warning, Tone: Failure,
		Meaning:    "At least 10% of requests returned 5xx for a minute without overload. The pool is not resized.",
		Fix:        "Check the application.",
		Parameters: []string{"share"},
		Family:     Application,
		Guide:      Guide{Links: []Link{ToErrors, ToDroplets}, Actions: []Action{Undo}, ReplacesFix: true},
		Progress:   Unrelated,
	},
	{
		Type: AutoscalerLimited, Kind: Condition, Severity: Warning,
		Meaning:    "The load needs more droplets than max or a limit allows.",
		Fix:        "Raise it, or accept higher utilization.",
		Parameters: []string{"limit", "limited_by", "wanted"},
		Family:     Creation,
		Guide:      Guide{Links: []Link{ToSize}},
	},
	{
		Type: AutoscalerMissingMetric, Kind: Condition, Severity: Warning,
		Meaning:    "One of autoscaling.metrics cannot be read. Its last value is used, and scale-in is suspended.",
		Fix:        "Check the metric's source.",
		Parameters: []string{"metric"},
		Guide:      Guide{Links: []Link{ToSize}},
		Progress:   Unrelated,
	},
	{
		Type: AutoscalerMissingSample, Kind: Condition, Severity: Warning,
		Meaning:    "A node sends no load samples, so scale-in is suspended.",
		Fix:        "Start its agent, or remove the node as for node.silent.",
		Parameters: []string{ParameterNodes},
		Family:     Machine,
		Guide:      Guide{Links: []Link{ToNodes}},
		Progress:   Unrelated,
	},
	{
		Type: AutoscalerNoRequests, Kind: Condition, Severity: Warning,
		Meaning:  "Clients are connected but no request reaches any pool, so scale-in is suspended.",
		Fix:      "Check the responses to clients.",
		Guide:    Guide{Links: []Link{ToSize}},
		Progress: Unrelated,
	},
	{
		Type: AutoscalerSlow, Kind: Condition, Severity: Warning,
		Meaning: "Response times have at least doubled without more requests. " +
			"Requests in flight are ignored, as more droplets would not help.",
		Fix:        "Check the application's dependencies.",
		Parameters: []string{"response_time", "usual"},
		Guide:      Guide{Links: []Link{ToSize}},
		Progress:   Unrelated,
	},
	{
		Type: LimitAccount, Kind: Condition, Severity: Warning,
		Meaning: "The account has reached its droplet limit, and the pool's creates wait for a missing load balancer.",
		Fix:     "Request a higher limit from DigitalOcean, or delete other droplets.",
		Family:  Creation,
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToSize}},
	},
	{
		Type: LimitCostHourly, Kind: Condition, Severity: Warning,
		Meaning: "limits.cost_hourly blocks creates.",
		Fix:     "Raise it, or lower the desired size.",
		Traits:  SizeLimit,
		Family:  Creation,
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToSize}},
	},
	{
		Type: LimitCreatesHourly, Kind: Condition, Severity: Warning,
		Meaning: "limits.creates_hourly blocks creates.",
		Fix:     "Wait, or raise the limit.",
		Traits:  TemporaryLimit | InForecast,
		Family:  Creation,
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToSize}},
	},
	{
		Type: LimitDroplets, Kind: Condition, Severity: Warning,
		Meaning: "limits.droplets blocks creates.",
		Fix:     "Raise it, or lower the desired size.",
		Traits:  SizeLimit,
		Family:  Creation,
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToSize}},
	},
	{
		Type: LimitLeavePercent, Kind: Condition, Severity: Info,
		Meaning: "limits.leave_percent delays removals.",
		Fix:     "Wait, or raise the limit.",
		Traits:  TemporaryLimit | InForecast,
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToSize}},
	},
	{
		Type: LimitMax, Kind: Condition, Severity: Warning,
		Meaning: "The pool's max blocks creates.",
		Fix:     "Raise it, or lower the desired size.",
		Traits:  SizeLimit,
		Family:  Creation,
		Paging:  Paging{AddsImpact: true},
		Guide:   Guide{Links: []Link{ToSize}},
	},
	{
		Type: VariantNone, Kind: Condition, Severity: Warning,
		Meaning: "Creates wait because no variant is available.",
		Fix:     "Wait, or add variants with other sizes or regions.",
		Traits:  InForecast,
		Family:  Creation,
		Guide:   Guide{Links: []Link{ToSize}},
	},
	{
		Type: VariantPrices, Kind: Condition, Severity: Info,
		Meaning: "The cheapest variant is selected with stale prices.",
		Fix:     noFix,
		Family:  Creation,
		Guide:   Guide{Links: []Link{ToSize}},
	},
	{
		Type: VariantRefused, Kind: Condition, Severity: Warning, Tone: Failure,
		Meaning:    "DigitalOcean rejects a variant. Other available variants are used until a retry succeeds.",
		Fix:        noFix,
		Parameters: []string{ParameterVariant},
		Family:     Creation,
		Progress:   Background,
		Guide:      Guide{Links: []Link{ToSize}},
	},
	{
		Type: RegionBack, Kind: EventAndCondition, Severity: Info, Tone: Success,
		Meaning:  "A region is reachable again. Replacements elsewhere are kept until it is stable.",
		Fix:      noFix,
		Progress: Background,
	},
	{
		Type: RegionOutage, Kind: EventAndCondition, Severity: Warning, Tone: Failure,
		Meaning: "All of a pool's droplets in one region are unreachable, while most others are up. " +
			"They are kept, and replacements are created in other regions.",
		Fix:      "Check DigitalOcean's status page and the load balancers' connectivity.",
		Progress: Background,
	},
	{
		Type: RebalanceWaiting, Kind: Condition, Severity: Warning,
		Meaning:  "A regional outage delays a rebalance.",
		Fix:      noFix,
		Traits:   InForecast,
		Progress: Background,
	},
	{
		Type: ForecastCostUnknown, Kind: Condition, Severity: Info,
		Meaning: "A request's cost cannot be estimated.",
		Fix:     noFix,
	},

	{Type: RegionRecovered, Kind: Event, Tone: Success, Meaning: "A recovered region returns to normal use."},
	{Type: GuardConfirmed, Kind: Event, Meaning: "A removal blocked by the scale-in guard is confirmed."},
}
