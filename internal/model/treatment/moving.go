package treatment

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

// A change that moves a route usually moves its options too. While the route is pending, the old pool still has the requests, so it keeps
// those options, with the values that its own application had. An option that the old pool declares always wins.

// movableOptions are the options that move, except for the rules, which are matched by the requests that they select. A map has headers,
// which move one by one. Any other value moves whole.
var movableOptions = slices.DeleteFunc(schema.WithTrait[inventory.Backend]("moves"), func(f schema.Field) bool { return f.Name == "rules" })

// MovingOptions returns the limits, headers and rules that a pool drops between before and after, and that taker sets in some form.
func MovingOptions(before, after, taker *inventory.Backend) inventory.Backend {
	m := move{declared: poolKeys(after), taken: poolKeys(taker)}
	for _, r := range RulesOf("", taker) {
		m.taken = append(m.taken, r.Keys()...)
	}

	var moving inventory.Backend
	for _, option := range movableOptions {
		option.In(&moving).Set(m.movingPart(&option, option.In(before)))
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

// movingPart returns as much of an option's value as moves, which may be the zero value.
func (m move) movingPart(option *schema.Field, value reflect.Value) reflect.Value {
	if headers, isHeaders := reflect.TypeAssert[map[string]string](value); isHeaders {
		return reflect.ValueOf(m.movingHeaders(option, headers))
	}
	if m.includes(valueKey(option, value)) {
		return value
	}
	return reflect.Zero(value.Type())
}

func (m move) movingHeaders(option *schema.Field, headers map[string]string) map[string]string {
	moving := maps.Clone(headers)
	maps.DeleteFunc(moving, func(name, _ string) bool { return !m.includes(headerKey(option, name)) })
	if len(moving) == 0 {
		return nil
	}
	return moving
}

// valueKey returns the key of an option that moves whole. Options that set the same request header have the same key.
func valueKey(option *schema.Field, value reflect.Value) string {
	if option.Name == "request_id" {
		return "request_headers." + value.String()
	}
	return option.Name
}

// headerKey returns the key of one of an option's headers.
func headerKey(option *schema.Field, name string) string {
	if option.Name == "request_headers_from" {
		return "request_headers." + name
	}
	return option.Name + "." + name
}

// hasKey ignores case, as the names of headers do.
func hasKey(keys []string, key string) bool {
	return slices.ContainsFunc(keys, func(k string) bool { return strings.EqualFold(k, key) })
}

// poolKeys returns the keys of a pool's own options that can move, in the form of Rule.Keys.
func poolKeys(b *inventory.Backend) (keys []string) {
	for _, option := range movableOptions {
		value := option.In(b)
		if headers, isHeaders := reflect.TypeAssert[map[string]string](value); isHeaders {
			for name := range headers {
				keys = append(keys, headerKey(&option, name))
			}
		} else if !value.IsZero() {
			keys = append(keys, valueKey(&option, value))
		}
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

	for _, option := range movableOptions {
		value := option.In(b)
		added := option.In(&lacking)
		if headers, isHeaders := reflect.TypeAssert[map[string]string](value); isHeaders {
			value.Set(reflect.ValueOf(mergeHeaders(headers, added.Interface().(map[string]string))))
		} else if value.IsZero() {
			value.Set(added)
		}
	}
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
