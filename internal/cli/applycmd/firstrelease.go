package applycmd

import (
	"strings"

	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// printFirstRelease prints the result of a new pool that was judged. One that is unverified is no success.
func (p *stepPrinter) printFirstRelease(pool string, e *doproxyv1.Evidence) error {
	now, err := p.change.Pool(pool)
	if err != nil {
		return err
	}
	ready := progress.PoolReadyText(now, p.res.GetPool().GetDesired())
	p.res.Pool = now

	if e.GetVerdict() == string(inventory.VerdictPassed) {
		p.s.Print(render.WithEvidence(p.s.Style, ready, e))
		return nil
	}
	p.s.Print(strings.TrimPrefix(ready, "Success: "))
	fix := release.FirstReleaseFix(e.GetPool(), inventory.Basis(e.GetBasis()))
	p.s.Warnf("%s: the release is unverified: %s; %s", e.GetPool(), e.GetMessage(), fix)
	return nil
}
