package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// noVariant is what droplets are called that are of none of their pool's variants.
const noVariant = "of no variant"

// variantsLine is what a pool has of each variant and which ones DigitalOcean refuses, in one line; empty for a pool without
// variants. It leaves out why they are refused if one of the conditions that are shown says so.
func variantsLine(now time.Time, p *pb.Pool, shown []*pb.Condition) string {
	if len(p.GetVariantStatuses()) == 0 {
		return ""
	}
	var have []string
	for _, v := range p.GetVariantStatuses() {
		if v.GetDroplets() > 0 {
			have = append(have, variantText(v))
		}
	}
	if len(have) == 0 {
		have = []string{"no droplets of " + Counted(int32(len(p.GetVariantStatuses())), "variant")}
	}
	parts := append([]string{strings.Join(have, ", ")}, refusedVariants(now, p, shown)...)
	return ID(p.GetName()) + ": " + strings.Join(parts, "; ")
}

// refusedVariants are those of which DigitalOcean makes no droplets now, and why where none of the conditions that are shown says so.
func refusedVariants(now time.Time, p *pb.Pool, shown []*pb.Condition) (refused []string) {
	isRefusal := HasType(condition.VariantRefused)
	for _, v := range p.GetVariantStatuses() {
		r := v.GetRefusal()
		if r == nil || r.GetRetryTime() != nil && !r.GetRetryTime().AsTime().After(now) { // the next droplet shows whether it can be had
			continue
		}
		text := v.GetName() + " unavailable"
		if r.GetRetryTime() != nil {
			text += " until " + Stamp(r.GetRetryTime())
		}
		if !slices.ContainsFunc(shown, func(c *pb.Condition) bool {
			variant := c.GetParameters()[condition.ParameterVariant]
			return isRefusal(c) && c.GetPool() == p.GetName() && variant == v.GetName()
		}) {
			text += ": " + r.GetMessage()
		}
		refused = append(refused, text)
	}
	return refused
}

func variantText(v *pb.VariantStatus) string {
	text := fmt.Sprintf("%d × %s", v.GetDroplets(), v.GetName())
	if v.GetName() == "" {
		text = fmt.Sprintf("%d %s", v.GetDroplets(), noVariant)
	}
	if v.GetCapacity() > 0 {
		each := throughput(v)
		if each != "" {
			each = ", each " + each
		}
		text += fmt.Sprintf(" (capacity %d%s)", v.GetCapacity(), each)
	}
	return text
}

// throughput is what one droplet of a variant answers: "48 requests/s in 21 ms"; empty if that is not known.
func throughput(v *pb.VariantStatus) string {
	if v.GetRequestsPerSecond() == 0 {
		return ""
	}
	return fmt.Sprintf("%s requests/s in %d ms", Amount(v.GetRequestsPerSecond()), v.GetResponseTime().AsDuration().Milliseconds())
}

// A variant is slow if its answers take slowFactor times as long as those of another, and slowDifference longer: HAProxy measures to
// a few milliseconds.
const (
	slowFactor     = 1.5
	slowDifference = 10 * time.Millisecond
)

// capacityAdvice names the variants that answer much slower than another one in their region: the way to another region takes
// time too. They get more requests than they can take as fast.
func capacityAdvice(p *pb.Pool) (advice []string) {
	if p.GetBackend().GetBalance() == "first" { // it ignores weights
		return nil
	}
	for _, v := range p.GetVariantStatuses() {
		fastest := v
		for _, other := range p.GetVariantStatuses() {
			if other.GetRegion() == v.GetRegion() && other.GetRequestsPerSecond() > 0 &&
				other.GetResponseTime().AsDuration() < fastest.GetResponseTime().AsDuration() {
				fastest = other
			}
		}
		slow, fast := v.GetResponseTime().AsDuration(), fastest.GetResponseTime().AsDuration()
		if slow < time.Duration(slowFactor*float64(fast)) || slow < fast+slowDifference {
			continue
		}
		key := "capacity"
		if hasWeight(p, v.GetName()) {
			key = "weight"
		}
		advice = append(advice, fmt.Sprintf("%s responds in %d ms, %s in %d ms: its %s is higher than it can handle",
			v.GetName(), slow.Milliseconds(), fastest.GetName(), fast.Milliseconds(), key))
	}
	return advice
}

// weightAdvice names the variants whose droplets get more requests than they should, because HAProxy's weights have a range.
func weightAdvice(p *pb.Pool) (advice []string) {
	const noticed = 1.1 // times what they should get
	var known []*pb.VariantStatus
	for _, v := range p.GetVariantStatuses() {
		if v.GetName() != "" && v.GetCapacity() > 0 && v.GetWeight() > 0 {
			known = append(known, v)
		}
	}
	if len(known) == 0 || p.GetBackend().GetBalance() == "first" { // it ignores weights
		return nil
	}
	capacity := func(v *pb.VariantStatus) float64 { return float64(v.GetCapacity()) / float64(v.GetDroplets()) }
	largest := slices.MaxFunc(known, func(a, b *pb.VariantStatus) int { return cmp.Compare(capacity(a), capacity(b)) })
	favoursRegions := p.GetBackend().GetLocality() == inventory.LocalityPrefer &&
		slices.ContainsFunc(known, func(v *pb.VariantStatus) bool { return v.GetRegion() != largest.GetRegion() })
	for _, v := range known {
		excess := float64(v.GetWeight()) / capacity(v) * capacity(largest) / float64(largest.GetWeight())
		if excess > noticed && !hasWeight(p, v.GetName()) {
			advice = append(advice, fmt.Sprintf("%s gets %.1f times its share of requests by capacity: HAProxy's weight range cannot "+
				"express its ratio to %s", v.GetName(), excess, largest.GetName()))
		}
		elsewhere := inventory.RemoteWeight(int(v.GetWeight()))
		if favoursRegions && float64(elsewhere*inventory.RemoteShare) > noticed*float64(v.GetWeight()) {
			advice = append(advice, fmt.Sprintf("%s has %d %% of its weight in other regions instead of %d %%: HAProxy's weight range "+
				"cannot express that ratio to %s",
				v.GetName(), 100*elsewhere/int(v.GetWeight()), 100/inventory.RemoteShare, largest.GetName()))
		}
	}
	return advice
}

// hasWeight says whether the template sets the weight of a variant.
func hasWeight(p *pb.Pool, variant string) bool {
	return slices.ContainsFunc(p.GetTemplate().GetVariants(), func(t *pb.Variant) bool {
		return t.GetName() == variant && t.GetWeight() > 0
	})
}

// VariantColumns are those of a pool's variants.
var VariantColumns = []Column[*pb.VariantStatus]{
	text("Variant", func(v *pb.VariantStatus) string { return cmp.Or(v.GetName(), noVariant) }),
	text("Region", (*pb.VariantStatus).GetRegion),
	text("Size", (*pb.VariantStatus).GetSize),
	text("Serving", func(v *pb.VariantStatus) string { return fmt.Sprintf("%d of %d", v.GetServing(), v.GetDroplets()) }),
	number("Capacity", (*pb.VariantStatus).GetCapacity),
	text("Cost", func(v *pb.VariantStatus) string { return Hourly(v.GetCostHourlyMicros()) }),
	text("Each answers", throughput).spare(),
}

// VariantNotes say which variants are refused, and which get more requests than they should, a line each.
func VariantNotes(now time.Time, p *pb.Pool) string {
	return lines(slices.Concat(capacityAdvice(p), weightAdvice(p), refusedVariants(now, p, p.GetConditions()))...)
}

// made is what droplets are made of: a template or a variant.
type made interface {
	GetRegion() string
	GetSize() string
	GetImage() string
}

// fieldOf writes a field of a template, or those of its variants without repetitions: "ams3/fra1".
func fieldOf(t *pb.Template, of func(made) string) string {
	if len(t.GetVariants()) == 0 {
		return dash(of(t))
	}
	var all []string
	for _, v := range t.GetVariants() {
		if value := cmp.Or(of(v), of(t)); !slices.Contains(all, value) {
			all = append(all, value)
		}
	}
	return strings.Join(all, "/")
}
