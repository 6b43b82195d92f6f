package view

import (
	"fmt"

	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// withSkippedImports makes the release of a request partial if its rollout skips imported droplets, whose template is unknown.
func withSkippedImports(steps []change.Step, st *inventory.State, p *inventory.Pool) []change.Step {
	for i, step := range steps {
		if step.Kind != change.Release || step.Subject != p.Name {
			continue
		}
		skipped := countSkippedImports(st, p)
		if skipped == 0 {
			break
		}

		steps[i].Kind = change.PartialRelease
		text := fmt.Sprintf("%s: imported droplets (%d) keep their old template: to replace them, unprotect any that are protected, and run "+
			"`doproxy rollout restart %[1]s`", p.Name, skipped)
		return append(steps, change.Step{Kind: change.Warning, Pool: p.Name, Subject: text})
	}
	return steps
}

func countSkippedImports(st *inventory.State, p *inventory.Pool) (n int) {
	r := release.CurrentRollout(st, p)
	hashes := p.Template.Hashes()
	for _, d := range st.PoolDroplets(p.Name) {
		isImported := d.Adopted && d.TemplateHash == "" && d.Release == ""
		if isImported && !d.Phase.Leaving() && !r.IsOutdated(d, hashes) {
			n++
		}
	}
	return n
}
