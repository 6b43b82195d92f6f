package release

import (
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
)

// Kind is why a pool's release changes.
type Kind int

// The kinds of intents. The last two are the leader's.
const (
	Apply        Kind = iota // a whole specification, from a file or UpdatePool
	Deploy                   // another image
	SetSecrets               // other secrets for the same image
	Reencrypt                // the same secrets under a new key
	Restore                  // a specification from a backup
	Undo                     // an earlier generation, by request
	Restart                  // new droplets of the same template
	Revert                   // an earlier generation, because the release failed
	FollowSource             // the release of a linked pool's source
)

// Intent asks for a change of an existing pool's release.
type Intent struct {
	Kind Kind
	// Pool is the pool as requested. For Undo and Revert it still has its current template.
	Pool *inventory.Pool
	// Target is the generation that Undo and Revert restore.
	Target *inventory.Generation
	// Source is the pool that FollowSource follows.
	Source *inventory.Pool
	Cause  *inventory.Cause
	// SkipsGuard turns off the rollout guard and the canary for this release.
	SkipsGuard bool
	// IsRetry means that the request may be repeated to try a first release again, as that of a file or a deploy may.
	IsRetry bool
	// KeepsAdditions makes an Undo keep the tags and SSH keys that were added since Target.
	KeepsAdditions bool
	// WithSecrets makes an Undo restore the secrets of Target too, even if their values were replaced.
	WithSecrets bool
}

// Begin returns all writes of an intent. They always have the pool, and have generations only if a rollout begins. A rollout in progress
// ends then. An intent that leaves the template as it is joins that rollout instead.
func Begin(st *inventory.State, in Intent, now time.Time) Writes {
	current := st.Pools.Get(in.Pool.Name)
	in.Pool = in.Pool.WithoutStop()
	next, origin := resolve(st, in)
	prepare(st, in.Kind, next, now)
	next = WithWorkStop(st, next)

	s := start{origin: origin, st: st, intent: in, now: now, current: current, next: next, last: CurrentRollout(st, current)}
	next.FirstRelease = s.firstRelease()
	if s.isNewTemplate() && next.Template.IsEquivalent(&current.Template) {
		next.CheckRun = s.checkRun()
		if retry := RetryUnguarded(st, next, now); in.SkipsGuard && !retry.IsEmpty() {
			return retry
		}
		return Writes{Pool: next, Rollout: join(st, in)}
	}

	next.CheckRun = s.checkRunDuringRollout()
	w := s.writes()
	if in.Kind == Revert || in.Kind == FollowSource { // the API stages backends itself
		w.Staged = withEndpoint(st.StagedBackends.Get(next.Name), next)
	}
	return w
}

// origin is how the history describes a new generation.
type origin struct {
	trigger  inventory.RolloutTrigger
	restored int64 // the generation that a rollback restores
}

// resolve returns a copy of the pool with the template that the intent asks for.
func resolve(st *inventory.State, in Intent) (*inventory.Pool, origin) {
	next := new(*in.Pool)
	switch in.Kind {
	case Undo:
		return RolledBackPool(st, in), origin{inventory.TriggerUndo, in.Target.Number}
	case Revert:
		return RolledBackPool(st, in), origin{inventory.TriggerRevert, in.Target.Number}
	case FollowSource:
		return next, takeRelease(st, next, in.Source)
	case Restart:
		return next, origin{trigger: inventory.TriggerRestart}
	case Deploy:
		// Adopted droplets, whose image is unknown, would stay if the template did not change.
		current := st.Pools.Get(next.Name)
		isRepeated := current.Template.IsEquivalent(&next.Template) && StateOf(st, current).HasEnded()
		if isRepeated && st.HasAdopted(next.Name) {
			return next, origin{trigger: inventory.TriggerRestart}
		}
	}
	return next, origin{trigger: inventory.TriggerTemplate}
}

// RolledBackPool returns a copy of the pool of an Undo or a Revert, with the template that it restores.
func RolledBackPool(st *inventory.State, in Intent) *inventory.Pool {
	next := new(*in.Pool)
	next.RestoreTemplate(in.Target)
	if in.KeepsAdditions {
		next.Template = WithAdditions(next.Template, &in.Pool.Template)
	}
	restoreSecrets(st, next, in)
	return next
}

// prepare records in next what changes together with its template.
func prepare(st *inventory.State, kind Kind, next *inventory.Pool, now time.Time) {
	current := st.Pools.Get(next.Name)
	if !current.AwaitsSpec() { // such a pool has no backend to keep or to return to
		inventory.KeepEndpoints(st, next, now)
	}
	inventory.KeepSizing(st, next)

	switch kind {
	case Restore:
		DistrustRestored(current, next, now)
	case Undo, Restart, Revert, FollowSource: // the API does this for a specification
		if next.Desired != current.Desired {
			scalein.Allow(next, st.PoolDroplets(next.Name))
		}
		next.ClearFailures()
	}
}

// join returns the rollout in progress as a repeated intent changes it, or nil if it stays as it is.
func join(st *inventory.State, in Intent) *inventory.Rollout {
	r := st.Rollouts.Get(in.Pool.Name)
	isGuarded := IsInProgress(r) && !r.SkipsGuard
	if !isGuarded || !in.SkipsGuard {
		return nil
	}
	next := *r
	next.SkipsGuard = true
	return &next
}

// baselineOf returns how a pool works now, according to the nodes' reports.
func baselineOf(st *inventory.State, p *inventory.Pool) (b inventory.Baseline) {
	serving := 0
	failing := 0
	for _, d := range st.PoolDroplets(p.Name) {
		if d.Phase != inventory.Serving {
			continue
		}
		serving++
		if isReportedDown(st, d) || failsUnseen(st, d) {
			failing++
		}
	}
	b.IsDown = 2*failing > serving

	if report := verdict.ReportOf(st, p.Name); report.IsBad(verdict.Health) {
		b.ErrorPercent = int(100 * report.Ratio())
	}
	return b
}

func isReportedDown(st *inventory.State, d *inventory.Droplet) bool {
	return 2*st.CountDown(d) > st.Nodes.Len()
}

// inheritBaseline is baselineOf without the failed requests that belong to the pool's last rollout. Those would excuse as many in this one.
func (s start) inheritBaseline() inventory.Baseline {
	b := baselineOf(s.st, s.current)
	switch {
	case s.mayCountReplacedDroplets():
		b.ErrorPercent = 0
	case IsInProgress(s.last) && s.last.Outage != nil: // the pool worked until that rollout
		b.ErrorPercent = s.last.Baseline.ErrorPercent
	case s.supersedesReleaseBesideStable():
		b.ErrorPercent = min(b.ErrorPercent, s.last.Baseline.ErrorPercent)
	}
	return b
}

// mayCountReplacedDroplets reports whether the failures in the nodes' reports may be those of droplets that better ones have replaced.
func (s start) mayCountReplacedDroplets() bool {
	// latestSpan is how long the latest counts of a report take to forget a request.
	const latestSpan = 3 * verdict.ReportSeconds * time.Second / 2

	g := s.st.Generation(s.last.Pool, s.last.Generation)
	isRevert := g != nil && g.Trigger == inventory.TriggerRevert
	age := s.now.Sub(s.last.Since)
	hasJustReplaced := (hasPassed(s.last.Guard) || isRevert) && age < judge.RecentSpan
	hasFailedSince := age >= latestSpan && verdict.ReportOf(s.st, s.last.Pool).Latest() == verdict.Bad
	return hasJustReplaced && !hasFailedSince
}

// supersedesReleaseBesideStable reports whether a new template takes the place of an unfinished one, and will be compared with the stable
// droplets that serve beside that.
func (s start) supersedesReleaseBesideStable() bool {
	isUnfinished := IsInProgress(s.last) && ServesLatest(s.st, s.last)
	return s.isNewTemplate() && isUnfinished && s.servesMostlyStable()
}

// newChecks returns the first Rollout.NewChecks. A rollout that replaces an unfinished one takes over the checks that this had set.
func (s start) newChecks() []string {
	var pending []string
	if IsInProgress(s.last) && !s.isRollback() {
		pending = s.last.NewChecks
	}
	return s.next.ChecksSetSince(s.current, pending)
}

// withEndpoint returns a pending backend change that follows the pool's new endpoint, or nil if none is pending.
func withEndpoint(staged *inventory.StagedBackend, p *inventory.Pool) *inventory.StagedBackend {
	if !staged.IsPending() {
		return nil
	}
	next := *staged
	next.Former = next.Former.WithEndpoint(p.Backend.Endpoint())
	return &next
}

// DistrustRestored keeps the release command of a restored template from running if the cluster has no record of it. Backups do
// not say whether it ran. before is nil for a new pool.
func DistrustRestored(before, next *inventory.Pool, now time.Time) {
	run := next.CurrentRelease()
	isNewRelease := before == nil || before.CurrentRelease().ID != run.ID
	if run.State == inventory.ReleasePending && isNewRelease {
		next.SetRelease(inventory.Release{
			ID: run.ID, Runner: run.Runner, State: inventory.ReleaseUnverified, Since: now, Message: "the pool was restored from a backup",
		})
	}
}
