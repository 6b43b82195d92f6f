package draft

import (
	"slices"
	"sync"

	"github.com/doproxy/doproxy/inventory"
)

// Variant is a resolved variant of a template.
type Variant struct {
	inventory.Variant
	Template inventory.Template
	Hash     func() string // lazy, because user data may be large
}

// GrowthVariants returns the variants for new droplets that are not on trial.
func (p *Pool) GrowthVariants() []Variant {
	if p.fallback != nil {
		return p.VariantsOf(p.fallback.Number, &p.fallback.Template)
	}
	return p.CurrentVariants()
}

// TemplateHashes returns the hashes of the current variants.
func (p *Pool) TemplateHashes() []string {
	variants := p.CurrentVariants()
	hashes := make([]string, len(variants))
	for i := range variants {
		hashes[i] = variants[i].Hash()
	}
	return hashes
}

// IsPlacedByPrice reports whether prices select the pool's variant.
func (p *Pool) IsPlacedByPrice() bool {
	return p.IsMixed() && p.Record().Policy.Placement == inventory.PlaceCheapest
}

// VariantsOf returns the variants of a generation's template. A plain template has one, without a name.
func (p *Pool) VariantsOf(generation int64, t *inventory.Template) []Variant {
	if known, ok := p.variants[generation]; ok {
		return known
	}
	all := t.Resolve()
	out := make([]Variant, len(all))
	for i := range all {
		one := t.Of(&all[i])
		out[i] = Variant{Variant: all[i], Template: one, Hash: sync.OnceValue(one.Hash)}
	}
	p.variants[generation] = out
	return out
}

// CurrentVariants returns the variants of the pool's latest template.
func (p *Pool) CurrentVariants() []Variant {
	generation := int64(0)
	if p.rollout != nil {
		generation = p.rollout.Generation
	}
	t := p.Record().Template
	return p.VariantsOf(generation, &t)
}

// IsMixed reports whether the pool's template has several variants.
func (p *Pool) IsMixed() bool { return len(p.CurrentVariants()) > 1 }

// IsOfTemplate reports whether a droplet was created from one of the variants.
func IsOfTemplate(d *inventory.Droplet, variants []Variant) bool {
	return slices.ContainsFunc(variants, func(v Variant) bool { return v.Hash() == d.TemplateHash })
}

// TemplateField returns the path in the template of a field of the variant with this hash.
func (p *Pool) TemplateField(hash, field string) string {
	variant := slices.IndexFunc(p.CurrentVariants(), func(v Variant) bool { return v.Hash() == hash })
	t := p.Record().Template
	return t.FieldOf(variant, field)
}
