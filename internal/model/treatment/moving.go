package treatment

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
)

// A change that moves a route usually moves its options too. While the route is pending, the old pool still has the requests, so it keeps
// those options, with the values that its own application had. An option that the old pool declares always wins.

// MovingOptions returns the limits, headers and rules that a pool drops between before and after, and that taker sets in some form.
func MovingOptions(before, after, taker *inventory.Backend) inventory.Backend {
	m := move{declared: poolKeys(after), taken: poolKeys(taker)}
	for _, r := range RulesOf("", taker) {
		m.taken = append(m.taken, r.Keys()...)
	}

	moving := inventory.Backend{
		HTTPSOnly:            movingValue(m, "https_only", before.HTTPSOnly),
		RateLimit:            movingValue(m, "rate_limit", before.RateLimit),
		MaxBodyMiB:           movingValue(m, "max_body_mib", before.MaxBodyMiB),
		MaxRequestsPerClient: movingValue(m, "max_requests_per_client", before.MaxRequestsPerClient),
		Timeout:              movingValue(m, "timeout", before.Timeout),
		RequestID:            movingValue(m, "request_headers."+before.RequestID, before.RequestID),
		RequestHeaders:       m.headers("request_headers.", before.RequestHeaders),
		RequestHeadersFrom:   m.headers("request_headers.", before.RequestHeadersFrom),
		ResponseHeaders:      m.headers("response_headers.", before.ResponseHeaders),
	}
	for _, r := range RulesOf("", before) {
		isTaken := slices.ContainsFunc(r.Keys(), func(key string) bool { return hasKey(m.taken, key) })
		isDropped := !slices.ContainsFunc(RulesOf("", after), r.isReplacedBy)
		if isTaken && isDropped && !r.Closes() { // a route whose denial moves is not pending
			moving.Rules = append(moving.Rules, *r.Rule)
		}
	}
	return moving
}

// move has the keys of the options that the old pool declares, and of those that the new one does.
type move struct{ declared, taken []string }

func (m move) includes(key string) bool { return hasKey(m.taken, key) && !hasKey(m.declared, key) }

func movingValue[T any](m move, key string, value T) (unset T) {
	if m.includes(key) {
		return value
	}
	return unset
}

func (m move) headers(prefix string, headers map[string]string) map[string]string {
	moving := maps.Clone(headers)
	maps.DeleteFunc(moving, func(name, _ string) bool { return !m.includes(prefix + name) })
	if len(moving) == 0 {
		return nil
	}
	return moving
}

// hasKey ignores case, as the names of headers do.
func hasKey(keys []string, key string) bool {
	return slices.ContainsFunc(keys, func(k string) bool { return strings.EqualFold(k, key) })
}

// poolKeys returns the keys of a pool's own options that can move, in the form of Rule.Keys.
func poolKeys(b *inventory.Backend) []string {
	keys := Rule{Rule: &inventory.Rule{
		Timeout: b.Timeout, MaxBodyMiB: b.MaxBodyMiB, RateLimit: b.RateLimit,
		RequestHeaders: mergeHeaders(b.RequestHeaders, b.RequestHeadersFrom), ResponseHeaders: b.ResponseHeaders,
	}}.Keys()
	if b.HTTPSOnly {
		keys = append(keys, "https_only")
	}
	if b.MaxRequestsPerClient > 0 {
		keys = append(keys, "max_requests_per_client")
	}
	if b.RequestID != "" {
		keys = append(keys, "request_headers."+b.RequestID)
	}
	return keys
}

// isReplacedBy reports whether another rule sets all of the rule's options for the same requests.
func (r Rule) isReplacedBy(other Rule) bool {
	if !r.Includes(other) || !other.Includes(r) {
		return false
	}
	keys := other.Keys()
	return !slices.ContainsFunc(r.Keys(), func(key string) bool { return !hasKey(keys, key) })
}

// WithMovingOptions returns the pools as load balancers serve them: one that keeps a pending route also has the options that move with it.
func WithMovingOptions(pools inventory.Pools) inventory.Pools {
	var takers []string
	for name, p := range pools.All() {
		if len(p.MovingOptions) > 0 {
			takers = append(takers, name)
		}
	}

	for _, name := range lists.Set(takers) {
		taker := pools.Get(name)
		for from, moving := range taker.MovingOptions {
			// An older leader ends a move without removing its options.
			isPending := slices.ContainsFunc(taker.PendingRoutes, func(r inventory.PendingRoute) bool { return r.From == from })
			if !isPending || pools.Get(from) == nil {
				continue
			}
			keeper := *pools.Get(from)
			addOptions(&keeper.Backend, &moving)
			pools.Set(from, &keeper)
		}
	}
	return pools
}

// These are the limits of Backend.Rules and Backend.RequestHeadersFrom, beyond which nodes reject a backend.
const (
	maxRules       = routing.MaxRules
	maxHeadersFrom = 20
)

// addOptions gives b the moving options that it lacks. It does not change the maps and lists that b had.
func addOptions(b, moving *inventory.Backend) {
	lacking := MovingOptions(moving, b, moving)
	lacking.Rules = lacking.Rules[:min(len(lacking.Rules), max(0, maxRules-len(b.Rules)))]
	if len(b.RequestHeadersFrom)+len(lacking.RequestHeadersFrom) > maxHeadersFrom {
		lacking.RequestHeadersFrom = nil
	}

	b.HTTPSOnly = b.HTTPSOnly || lacking.HTTPSOnly
	b.RateLimit = cmp.Or(b.RateLimit, lacking.RateLimit)
	b.MaxBodyMiB = cmp.Or(b.MaxBodyMiB, lacking.MaxBodyMiB)
	b.MaxRequestsPerClient = cmp.Or(b.MaxRequestsPerClient, lacking.MaxRequestsPerClient)
	b.Timeout = cmp.Or(b.Timeout, lacking.Timeout)
	b.RequestID = cmp.Or(b.RequestID, lacking.RequestID)
	b.RequestHeaders = mergeHeaders(b.RequestHeaders, lacking.RequestHeaders)
	b.RequestHeadersFrom = mergeHeaders(b.RequestHeadersFrom, lacking.RequestHeadersFrom)
	b.ResponseHeaders = mergeHeaders(b.ResponseHeaders, lacking.ResponseHeaders)
	b.Rules = mergeRules(RulesOf("", b), RulesOf("", &lacking))
}

func mergeHeaders(headers, more map[string]string) map[string]string {
	if len(more) == 0 {
		return headers
	}
	merged := maps.Clone(more)
	maps.Copy(merged, headers)
	return merged
}

// mergeRules puts each moving rule directly after the last declared rule that is wider. Later rules win, so it is an exception to those,
// and yields to the others.
func mergeRules(declared, moving []Rule) (merged []inventory.Rule) {
	before := make([][]inventory.Rule, len(declared)+1)
	for _, r := range moving {
		position := 0
		for i, other := range declared {
			if other.Includes(r) && !r.Includes(other) {
				position = i + 1
			}
		}
		before[position] = append(before[position], *r.Rule)
	}

	for i, r := range declared {
		merged = append(merged, before[i]...)
		merged = append(merged, *r.Rule)
	}
	return append(merged, before[len(declared)]...)
}
