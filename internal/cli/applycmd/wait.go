package applycmd

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/cli/sitecheck"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// awaitApplied follows the operation of a deploy.
func awaitApplied(s *session.Session, done applyResult) error {
	return progress.FollowChange(s, done.operation, len(done.pools), func(c *progress.Change) error { return showPools(s, c, done) })
}

// sitesToCheck returns the new pools, whose first release has no other to be compared with. A script checks only those that affect the
// clients of an existing site.
func sitesToCheck(s *session.Session, done applyResult) (sites []*doproxyv1.PoolChange) {
	for _, res := range done.pools {
		if res.GetCreated() && (s.Style.Terminal || takesRequests(res.GetPool())) {
			sites = append(sites, res)
		}
	}
	return sites
}

// warnOfFailingSites requests the URLs of new pools.
func warnOfFailingSites(s *session.Session, sites []*doproxyv1.PoolChange) {
	var created []*doproxyv1.Pool
	for _, res := range sites {
		created = append(created, res.GetPool())
	}
	if len(created) == 0 {
		return
	}

	status, _ := s.Status(0) // the warning is not worth failing the command for
	// A pool without routes or certificates has the load balancers' own URL.
	entry, err := url.Parse(view.PoolURL(nil, &doproxyv1.GetStatusResponse{Nodes: status.GetNodes(), ReservedIps: status.GetReservedIps()}))
	if err != nil || entry.Host == "" {
		return
	}
	checker := sitecheck.Checker{Dial: s.Options.Dial, Address: net.JoinHostPort(entry.Hostname(), cmp.Or(entry.Port(), "80")), Status: status}
	for _, warning := range checker.Warnings(s.Ctx, created) {
		s.Warnf("%s", output.Sanitize(warning))
	}
}

// takesRequests reports whether an applied pool gets requests that another pool has served so far.
func takesRequests(p *doproxyv1.Pool) bool {
	return slices.ContainsFunc(p.GetWarnings(), func(w *doproxyv1.PoolWarning) bool {
		return w.GetFromPool() != "" && w.GetToPool() == p.GetName()
	})
}

// showSettings shows the steps that follow those of the pools.
func showSettings(c *progress.Change) error {
	for c.Next() != nil {
		if _, err := c.Await(); err != nil {
			return err
		}
	}
	return nil
}

// showFilePools is showPools for a command that continues afterwards, and whose later errors are not about the last pool.
func showFilePools(s *session.Session, c *progress.Change, done applyResult) error {
	verb := s.Op
	if err := showPools(s, c, done); err != nil {
		return err
	}
	s.Op = verb
	return nil
}

// showPools shows the steps of each pool, and updates the pools in done.
func showPools(s *session.Session, c *progress.Change, done applyResult) error {
	verb, summaries := s.Op, newSummaries(s, done)
	for _, res := range done.pools {
		pool := output.PoolID(output.Sanitize(res.GetPool().GetName()))
		s.Op = strings.TrimSuffix(verb, " "+pool) + " " + pool // a command whose only argument is the pool has named it
		printer := stepPrinter{s: s, change: c, res: res, evidence: done.evidence}
		for c.Next() != nil && c.Next().GetPool() == pool {
			if err := printer.showNext(); err != nil {
				return err
			}
		}
		s.Print(summaries(res))
	}
	warnIgnoredSettings(s)
	return nil
}

// stepPrinter prints the results of one pool's steps.
type stepPrinter struct {
	s      *session.Session
	change *progress.Change
	res    *doproxyv1.PoolChange
	// evidence is that of the whole command.
	evidence *[]*doproxyv1.Evidence
	// rollout is the pool's own, between its end and that of the wait for the droplets. A brief view has one result for both, which
	// isWithheld until then.
	rollout    *doproxyv1.Rollout
	isWithheld bool
}

func (p *stepPrinter) showNext() error {
	step := p.change.Next()
	last, err := p.change.Await()
	if err != nil {
		return err
	}
	*p.evidence = change.MergeEvidence(*p.evidence, last.GetEvidence())
	if last.GetOutcome() == api.OutcomeAlreadyFailing {
		return p.printAlreadyFailing(step.GetPool(), last)
	}
	switch change.Kind(step.GetKind()) {
	case change.Note:
		p.s.Print(step.GetSubject() + "\n")
	case change.Warning:
		p.s.Warnf("%s", step.GetSubject())
	case change.Release, change.PartialRelease:
		p.printRelease(step, last)
	case change.Named: // a move of routes away from this pool
		p.printEvidence(last)
	case change.Apply:
		if p.res.GetCreated() && p.res.GetPool().GetMembers() == nil && len(last.GetEvidence()) > 0 {
			return p.printFirstRelease(step.GetPool(), output.Sanitized(last.GetEvidence()[0]))
		}
		p.printEvidence(last)
		return p.printPool(step.GetPool())
	}
	return nil
}

// printAlreadyFailing prints the result of a step whose pool fails as it did before.
func (p *stepPrinter) printAlreadyFailing(pool string, last *doproxyv1.Operation) (err error) {
	for _, e := range output.Sanitized(last).GetEvidence() {
		p.s.Warnf("pool %s was already failing, and still is: %s; see `doproxy status`", e.GetPool(), e.GetMessage())
	}
	p.res.Pool, err = p.change.Pool(pool)
	return err
}

func (p *stepPrinter) printRelease(step *doproxyv1.OperationStep, last *doproxyv1.Operation) {
	r := last.GetRollout().GetRollout()
	p.rollout = r
	switch {
	case change.AwaitsStart(last):
		pool := view.RolloutPool(output.Sanitized(r)) // it may be a linked one
		p.s.Print(fmt.Sprintf("%s: its droplets are replaced once you run `doproxy rollout resume %s`.\n", pool, pool))
	case change.Kind(step.GetKind()) == change.PartialRelease:
		p.s.Print(fmt.Sprintf("%s: generation %d is stored, but adopted droplets were not replaced: see `doproxy status`.\n",
			step.GetPool(), r.GetGeneration()))
	case r.GetUpdated()+r.GetProtected() == 0 && !view.IsUntried(r):
	case p.s.Style.Brief && step.GetSubject() == step.GetPool():
		p.isWithheld = true
	default:
		progress.ShowRolledOut(p.s, r)
	}
}

// printEvidence prints what the result of a backend change, a route move or a corrected first release rests on.
func (p *stepPrinter) printEvidence(last *doproxyv1.Operation) {
	for _, e := range output.Sanitized(last).GetEvidence() {
		switch {
		case e.GetMessage() == p.rollout.GetGuard().GetMessage(): // the rollout that corrects a first release has the same result
		case e.GetVerdict() == string(inventory.VerdictPassed):
			p.s.Print(render.EvidenceText(p.s.Style, e))
		case p.s.Style.Terminal:
			p.s.Warnf("%s: the change is unverified: %s", e.GetPool(), e.GetMessage())
		default:
			p.s.Print("The change is unverified: " + e.GetMessage() + ".\n")
		}
	}
}

func (p *stepPrinter) printPool(pool string) error {
	now, err := p.change.Pool(pool)
	if err != nil {
		return err
	}
	switch {
	case p.isWithheld:
		progress.ShowRolledOut(p.s, p.rollout)
	case p.rollout.GetGuard().GetVerdict() != string(inventory.VerdictFailed): // serving errors is no success
		p.s.Print(progress.PoolReadyText(now, p.res.GetPool().GetDesired()))
	}
	p.res.Pool = now
	p.rollout = nil
	p.isWithheld = false
	return nil
}

// warnIgnoredSettings names the settings that have no effect with the nodes' custom HAProxy templates.
func warnIgnoredSettings(s *session.Session) {
	nodes, _ := s.Nodes() // the warning is not worth failing the command for
	for _, n := range nodes {
		if warning := n.GetTemplateWarning(); warning != "" {
			s.Warnf("%s: %s", output.Sanitize(view.ID(n.GetName())), output.Sanitize(warning))
		}
	}
}

// noteOmittedPools names the cluster's pools that a file with pools does not have, since removing one from the file does not delete it.
func noteOmittedPools(s *session.Session, done applyResult) {
	if len(done.pools) == 0 {
		return
	}
	all, _ := s.Pools() // the note is not worth failing the command for
	var names []string
	for _, p := range all {
		if !slices.ContainsFunc(done.pools, func(in *doproxyv1.PoolChange) bool { return in.GetPool().GetName() == p.GetName() }) {
			names = append(names, output.PoolID(p.GetName()))
		}
	}
	const most = 10
	if more := len(names) - most; more > 0 {
		names = append(names[:most], fmt.Sprintf("%d more", more))
	}
	if len(names) > 0 {
		s.Noticef("not in the file: %s. Omitted pools keep running; to remove one, run `doproxy pool delete NAME`",
			view.List(names))
	}
}
