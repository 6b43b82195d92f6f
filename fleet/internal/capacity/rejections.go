package capacity

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/health"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/placement"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// rejectionMemory is how long after its last retry a variant's failures count.
const rejectionMemory = time.Hour

// unavailability returns why a variant cannot be created now, or "".
func unavailability(p *draft.Pool, v *draft.Variant) string {
	if r := rejectionOf(p, v); r != nil {
		if why := ExplainRejection(r, p.TemplateField(r.TemplateHash, r.Field), p.View.Now); why != "" {
			if r.Field == "" {
				p.Notes.WakeAt(r.RetryAt)
			}
			return why
		}
	}
	return health.RegionUnavailability(p, v.Region)
}

// ExplainRejection returns why a rejected variant is not retried yet, or "". field is the path of r.Field in the template.
func ExplainRejection(r *inventory.RefusedVariant, field string, now time.Time) string {
	switch {
	case r.Field != "":
		return "DigitalOcean rejected " + field + ": " + r.Reason
	case now.Before(r.RetryAt):
		return fmt.Sprintf("rejected, next attempt at %s: %s", r.RetryAt.UTC().Format("15:04:05Z"), r.Reason)
	}
	return ""
}

// rejectionOf returns a variant's recorded rejection, or nil.
func rejectionOf(p *draft.Pool, v *draft.Variant) *inventory.RefusedVariant {
	rejected := p.Record().RefusedVariants
	return lists.Find(rejected, func(r inventory.RefusedVariant) bool { return r.TemplateHash == v.Hash() })
}

// RejectVariant puts a rejected variant into backoff, so that others are used. It returns false if the rejection is not specific to a
// variant. counted collects the variants' hashes, so that a call for several droplets is one failure.
func RejectVariant(p *draft.Proposal, d *inventory.Droplet, o *observe.CreateResult, counted map[string]bool) bool {
	if !p.IsMixed() || !o.IsSoldOut && !strings.HasPrefix(o.Field, "template.") {
		return false
	}
	generation, whole := p.GenerationOf(d)
	variants := p.VariantsOf(generation, &whole)
	i := slices.IndexFunc(variants, func(v draft.Variant) bool { return v.Hash() == d.TemplateHash })
	if i < 0 {
		return false
	}
	if counted[d.TemplateHash] {
		return true
	}
	counted[d.TemplateHash] = true
	pool := p.EditPool()
	r := inventory.RefusedVariant{Variant: variants[i].Name, TemplateHash: d.TemplateHash, Since: p.View.Now}
	if before := rejectionOf(p.Pool, &variants[i]); before != nil {
		r.Since, r.Failures = before.Since, before.Failures
	}
	r.Failures++
	r.Reason, r.Field = strings.TrimRight(o.Rejection, "."), o.Field
	r.RetryAt = p.View.Now.Add(p.View.Backoff(r.Failures))
	pool.RefusedVariants = append(slices.DeleteFunc(slices.Clone(pool.RefusedVariants), func(old inventory.RefusedVariant) bool {
		return old.TemplateHash == r.TemplateHash
	}), r)
	return true
}

// UpdateVariants expires and reports rejections, and updates the droplets' weights.
func UpdateVariants(pool *draft.Pool, usage *Usage) *draft.Proposal {
	p := pool.Propose()
	variants := p.CurrentVariants()
	stays := func(r inventory.RefusedVariant) bool {
		isMade := slices.ContainsFunc(p.Droplets(), func(m *draft.Droplet) bool {
			return m.TemplateHash == r.TemplateHash && m.ID != 0 && m.Created.After(r.Since) && m.Stored() != nil && m.Stored().ID == 0
		})
		isCurrent := slices.ContainsFunc(slices.Concat(variants, p.GrowthVariants()),
			func(v draft.Variant) bool { return v.Hash() == r.TemplateHash })
		return isCurrent && !isMade && (r.Field != "" || p.View.Now.Before(r.RetryAt.Add(rejectionMemory)))
	}
	for _, r := range p.Record().RefusedVariants {
		if !stays(r) {
			pool := p.EditPool()
			pool.RefusedVariants = slices.DeleteFunc(slices.Clone(pool.RefusedVariants), func(r inventory.RefusedVariant) bool { return !stays(r) })
			break
		}
	}
	for i := range p.Record().RefusedVariants {
		reportRejectedVariant(p.Pool, usage, &p.Record().RefusedVariants[i])
	}
	updateWeights(p, variants)
	reportOldPrices(p.Pool)
	return p
}

func reportRejectedVariant(p *draft.Pool, usage *Usage, r *inventory.RefusedVariant) {
	message, fix := fmt.Sprintf("DigitalOcean rejected creating droplets of variant %s: %s", r.Variant, r.Reason), ""
	switch {
	case r.Field != "":
		fix = "correct " + p.TemplateField(r.TemplateHash, r.Field) + " with `doproxy apply`"
	case p.View.Now.Before(r.RetryAt):
		isReplaceable := slices.ContainsFunc(placementOptions(p, usage, p.GrowthVariants(), nil),
			func(o placement.Option) bool { return o.Unavailable == "" })
		again := "it will be retried"
		if isReplaceable {
			again = "other variants are tried instead, and it will be retried"
		}
		message += fmt.Sprintf("; %s after %s", again, r.RetryAt.UTC().Format("15:04:05Z"))
		p.Notes.WakeAt(r.RetryAt)
	default:
		return // the next create shows whether it is available
	}
	raised := p.Notes.AddPoolCondition("variant "+p.Name()+" "+r.Variant, condition.VariantRefused, p.Name(), message)
	raised.Fix, raised.Parameters = fix, map[string]string{condition.ParameterVariant: r.Variant}
}
