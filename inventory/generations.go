package inventory

import (
	"cmp"
	"slices"
	"strings"
)

// maxGenerationData bounds the user data of a pool's generations, in bytes: every node holds them in memory. Older ones go
// first.
const maxGenerationData = 256 << 10

// MaxRolloutOps is how many operations the start of a rollout adds to a transaction at most.
const MaxRolloutOps = 4 + maxExpired

// maxExpired bounds how many generations one rollout deletes; the next one deletes the rest.
const maxExpired = 2

// IsOutdated says whether the rollout is to replace a droplet. hashes are those of the pool's template. A droplet that was
// adopted may have any template: only ReplaceBefore and ReplacesDiverged apply to it. One that was never requested, or that DigitalOcean
// refused to create, is made from the present template.
func (r *Rollout) IsOutdated(d *Droplet, hashes []string) bool {
	if d.ID == 0 && d.Asked.IsZero() {
		return false
	}
	if r.ReplacesDiverged && d.Release != "" && d.Release != UnknownRelease &&
		!slices.ContainsFunc(hashes, func(hash string) bool { return strings.HasPrefix(hash, d.Release) }) {
		return true
	}
	return d.TemplateHash != "" && !slices.Contains(hashes, d.TemplateHash) || d.Generation < r.ReplaceBefore
}

// IsFailing says whether the pool's creates are held back because droplets of this generation failed, and of no other.
func (p *Pool) IsFailing(generation int64) bool {
	return p.Failures > 0 && p.FailedGeneration == generation
}

func (s *State) servesGeneration(p *Pool, generation int64) bool {
	return slices.ContainsFunc(s.PoolDroplets(p.Name), func(d *Droplet) bool { return d.Generation == generation && d.Phase == Serving })
}

// PoolGenerations are the generations of a pool that are on record, the newest first.
func (s *State) PoolGenerations(pool string) []*Generation {
	var all []*Generation
	for g := range s.Generations.Values() {
		if g.Pool == pool {
			all = append(all, g)
		}
	}
	slices.SortFunc(all, func(a, b *Generation) int { return cmp.Compare(b.Number, a.Number) })
	return all
}

// Generation returns a generation of a pool, or nil if it is not on record.
func (s *State) Generation(pool string, number int64) *Generation {
	return s.Generations.Get(GenerationName(pool, number))
}

// HasAdopted reports whether a pool keeps an unprotected droplet whose template is unknown, as after a rebuild.
func (s *State) HasAdopted(pool string) bool {
	return slices.ContainsFunc(s.PoolDroplets(pool), func(d *Droplet) bool {
		return d.ID != 0 && d.TemplateHash == "" && !d.Protected && !d.Phase.Leaving()
	})
}

// CurrentGeneration returns the number of the generation that has a pool's template.
func CurrentGeneration(st *State, p *Pool) int64 {
	if r := st.Rollouts.Get(p.Name); r != nil {
		return r.Generation
	}
	number := int64(1)
	for g := range st.Generations.Values() { // the record was lost, and theirs were not
		if g.Pool == p.Name {
			number = max(number, g.Number)
		}
	}
	for _, d := range st.PoolDroplets(p.Name) {
		number = max(number, d.Generation)
	}
	return number
}

// NextGeneration returns the number of the generation that a pool's next rollout begins.
func NextGeneration(st *State, p *Pool) int64 {
	number := CurrentGeneration(st, p)
	if history := st.PoolGenerations(p.Name); len(history) > 0 {
		number = max(number, history[0].Number)
	}
	return number + 1
}

// ExpiredGenerations returns the records to delete as one generation follows another. The stable one is never among them.
func (s *State) ExpiredGenerations(begun, ended *Generation, stable int64) (out []*Generation) {
	count, size := 2, begun.Template.UserDataSize()+ended.Template.UserDataSize()
	for _, g := range s.PoolGenerations(begun.Pool) {
		if g.Number == ended.Number {
			continue
		}
		count++
		size += g.Template.UserDataSize()
		if g.Number != stable && (count > KeptGenerations || size > maxGenerationData) {
			out = append(out, g)
		}
	}
	slices.Reverse(out)
	return out[:min(len(out), maxExpired)]
}
