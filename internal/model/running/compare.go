package running

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// maxNames bounds the droplets that a message names.
const maxNames = 5

// Difference says which parts of a droplet's release differ from its pool's.
type Difference struct{ Image, Secrets, Settings bool }

func differenceOf(l Label, pool []Label) Difference {
	return Difference{
		Image: l.Digest != pool[0].Digest, Secrets: l.Secrets != pool[0].Secrets,
		Settings: !slices.ContainsFunc(pool, func(variant Label) bool { return variant.Settings == l.Settings }),
	}
}

// Comparison describes the adopted droplets of a pool that may not run its template.
type Comparison struct {
	// Difference is that of the newest adopted droplet, even if it is gone. If it is zero, any diverged droplets are left over from an
	// earlier release.
	Difference
	// Diverged droplets run another release, and Unknown ones have no label. The newest comes first.
	Diverged, Unknown []*inventory.Droplet

	pool   *inventory.Pool
	newest Label
	since  time.Time // when the difference arose
}

// Compare compares a pool, which need not be in st, with its adopted droplets. It omits those that a rollout is replacing.
func Compare(st *inventory.State, p *inventory.Pool) Comparison {
	c, rollout := Comparison{pool: p}, cmp.Or(st.Rollouts.Get(p.Name), new(inventory.Rollout))
	var adopted []*inventory.Droplet
	for _, d := range st.PoolDroplets(p.Name) {
		if d.Release != "" && !d.Phase.Leaving() && !isReplacing(rollout, d) {
			adopted = append(adopted, d)
		}
	}
	if len(adopted) == 0 && rollout.RecoveredRelease == "" || p.AwaitsSpec() {
		return c
	}
	slices.SortFunc(adopted, func(a, b *inventory.Droplet) int { return cmp.Compare(b.ID, a.ID) })
	wanted := LabelsOf(&p.Template)
	for i, d := range adopted {
		l, isKnown := parseLabel(d.Release)
		switch difference := differenceOf(l, wanted); {
		case !isKnown && !d.Protected:
			c.Unknown = append(c.Unknown, d)
		case isKnown && difference != Difference{}:
			if c.Diverged = append(c.Diverged, d); i == 0 {
				c.Difference, c.newest = difference, l
			}
		}
	}
	if len(c.Diverged) > 0 {
		c.since = c.Diverged[0].Created
	} else if l, isKnown := parseLabel(rollout.RecoveredRelease); isKnown {
		c.Difference, c.newest, c.since = differenceOf(l, wanted), l, rollout.Started
	}
	return c
}

// Release returns the label that Difference describes, or "".
func (c Comparison) Release() string {
	if c.Difference == (Difference{}) {
		return ""
	}
	return c.newest.String()
}

// isReplacing reports whether a rollout replaces an adopted droplet, should that run another release.
func isReplacing(r *inventory.Rollout, d *inventory.Droplet) bool {
	return d.Generation < r.ReplaceBefore && !isPast(r, d) ||
		r.ReplacesDiverged && r.Phase != inventory.RolloutComplete && d.Release != inventory.UnknownRelease
}

// isPast reports whether a rollout is complete and began before a droplet was adopted, as in a restored snapshot.
func isPast(r *inventory.Rollout, d *inventory.Droplet) bool {
	return r.Phase == inventory.RolloutComplete && r.Started.Before(d.Created)
}

// Conditions returns the findings, each with the commands that resolve it.
func (c Comparison) Conditions() (all []inventory.Condition) {
	add := func(kind inventory.EventType, since time.Time, message, fix string) {
		all = append(all, inventory.Condition{
			Key: string(kind) + " " + c.pool.Name, Type: kind, Pool: c.pool.Name, Since: since, Message: message, Fix: fix,
		})
	}
	if len(c.Diverged) > 0 || c.Release() != "" {
		add(condition.PoolDiverged, c.since, c.Message(), c.Fix())
	}
	if len(c.Unknown) > 0 {
		add(condition.PoolUnverified, c.Unknown[0].Created, subject(c.Unknown)+" an unknown release, which may differ from the pool's",
			"if the pool's template is up to date, replace its droplets with `doproxy rollout restart "+c.pool.Name+"`")
	}
	return all
}

// Message says what the diverged droplets run, or ran. There must be one, or a Difference.
func (c Comparison) Message() string {
	if c.Difference == (Difference{}) {
		return subject(c.Diverged) + " an earlier release than the pool's other droplets"
	}
	var parts []string
	switch own := LabelsOf(&c.pool.Template)[0].Image; {
	case c.Image && own == c.newest.Image:
		parts = append(parts, "another build of "+cmp.Or(own, "its image"))
	case c.Image:
		parts = append(parts, cmp.Or(c.newest.Image, "another application")+" instead of "+cmp.Or(own, "the pool's"))
	}
	if c.Secrets {
		parts = append(parts, "other secrets")
	}
	if c.Settings {
		parts = append(parts, "other template settings")
	}
	if len(c.Diverged) == 0 {
		return "the recovered droplets are gone, and their release with them: they had " + strings.Join(parts, ", and ")
	}
	return fmt.Sprintf("%s another release than new droplets would: %s has %s", subject(c.Diverged), c.Diverged[0].Name,
		strings.Join(parts, ", and "))
}

// Fix returns the commands that align the diverged droplets and their pool, in either direction.
func (c Comparison) Fix() string {
	restart := "`doproxy rollout restart " + c.pool.Name + "`"
	if slices.ContainsFunc(c.Diverged, func(d *inventory.Droplet) bool { return d.Protected }) {
		restart = "`doproxy droplet unprotect NAME` and " + restart
	}
	keep := "deploy " + cmp.Or(c.pool.Template.Source(), c.pool.Name) + " " + cmp.Or(c.newest.Image, "IMAGE")
	switch {
	case c.Difference == Difference{}:
		return "replace the pool's droplets with " + restart
	case c.Settings:
		keep = "apply -f FILE"
	case c.Secrets:
		keep += " --secrets-file FILE"
	}
	return "to keep that release, store it with `doproxy " + keep + "`; to replace it with the pool's, run " + restart
}

// subject names droplets, followed by the verb "run".
func subject(droplets []*inventory.Droplet) string {
	if len(droplets) == 1 {
		return droplets[0].Name + " runs"
	}
	var names []string
	for _, d := range slices.Backward(droplets[:min(len(droplets), maxNames)]) {
		names = append(names, d.Name)
	}
	if more := len(droplets) - maxNames; more > 0 {
		names = append(names, fmt.Sprintf("%d more", more))
	}
	return strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1] + " run"
}
