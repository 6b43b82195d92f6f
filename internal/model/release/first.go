package release

import (
	"slices"

	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/inventory"
)

// A first release has no old droplets, so its verdict undoes nothing and only decides the result of a command. Until one has passed, a
// change that may correct it is a first release too. See inventory.FirstRelease.

// BeginFirst returns the FirstRelease of the pool that an intent creates, or nil if it is not judged.
func BeginFirst(in Intent) *inventory.FirstRelease {
	if !isJudgedAsFirst(in.Pool, in) {
		return nil
	}
	return &inventory.FirstRelease{IsPending: true}
}

// isJudgedAsFirst reports whether a pool has droplets with HTTP clients, and neither it nor an intent does without a verdict.
func isJudgedAsFirst(p *inventory.Pool, in Intent) bool {
	isWeb := !p.Worker && p.Members == nil && p.Backend.TCPPort == 0
	isGuarded := !in.SkipsGuard && p.RolloutWithDefaults().Guard != inventory.ActionNone
	return isWeb && isGuarded
}

// firstRelease returns the FirstRelease of an existing pool after the intent.
func (s start) firstRelease() *inventory.FirstRelease {
	first := s.current.FirstRelease
	if !isOpen(first, s.last) {
		return first
	}
	if !isJudgedAsFirst(s.next, s.intent) || s.isRollback() {
		return nil
	}

	hasNewChecks := !slices.Equal(s.current.RolloutChecks(), s.next.RolloutChecks())
	hasNewDroplets := !s.isNewTemplate() || !s.next.Template.IsEquivalent(&s.current.Template)
	mayBeCorrected := hasNewChecks || (hasNewDroplets && len(s.next.RolloutChecks()) > 0)
	// An unchanged file only warns of other failures, because the pipeline's next command may deploy the fix.
	mustServe := s.intent.Kind == Deploy || s.intent.Kind == Restore
	isRetried := (s.intent.IsRetry && hasFailedChecks(first.Guard)) || (mustServe && isFailing(first.Guard, false))
	needsVerdict := !first.IsPending && (mayBeCorrected || isRetried)
	if needsVerdict || hasNewChecks { // a stored wait would name the previous checks
		return &inventory.FirstRelease{IsPending: true, Generation: first.Generation, Guard: first.Guard}
	}
	return first
}

// isOpen reports whether a first release, which may be nil, awaits its verdict, or has not passed and is still the pool's release.
func isOpen(first *inventory.FirstRelease, current *inventory.Rollout) bool {
	switch {
	case first == nil:
		return false
	case first.IsPending:
		return true
	}
	return first.Generation == current.Generation && first.Guard != nil && first.Guard.Verdict != inventory.VerdictPassed
}

func hasFailedChecks(guard *inventory.GuardResult) bool {
	return guard != nil && guard.Verdict == inventory.VerdictFailed && guard.Basis == inventory.BasisChecks
}

// firstGuard returns the Guard of a pool without a stored rollout.
func firstGuard(p *inventory.Pool) *inventory.GuardResult {
	if p.FirstRelease == nil {
		return nil
	}
	return p.FirstRelease.Guard
}

// IsFirstPending reports whether a pool's first release awaits its verdict.
func IsFirstPending(p *inventory.Pool) bool { return p.FirstRelease != nil && p.FirstRelease.IsPending }

// IsFirstDue reports whether the leader works on that verdict, which takes a pool that serves and has no rollout in progress.
func IsFirstDue(st *inventory.State, p *inventory.Pool) bool {
	return IsFirstPending(p) && serving.IsHealthy(st, p.Name) && StateOf(st, p) == Complete
}

// IsFirstWatched reports whether the nodes count a pool's requests for that verdict. They begin before a droplet serves, because their
// first sample counts nothing.
func IsFirstWatched(st *inventory.State, p *inventory.Pool) bool {
	return IsFirstPending(p) && slices.ContainsFunc(st.PoolDroplets(p.Name), func(d *inventory.Droplet) bool {
		return d.Phase == inventory.Booting || d.Phase == inventory.Serving
	})
}

// FirstResult returns the verdict on a pool's current generation if that was judged as a first release, or nil.
func FirstResult(st *inventory.State, p *inventory.Pool) *inventory.GuardResult {
	first := p.FirstRelease
	if first == nil || first.IsPending || first.Generation != CurrentRollout(st, p).Generation {
		return nil
	}
	return first.Guard
}

// correctsFirstRelease reports whether a rollout replaces a first release that does not pass the declared checks, and so is no way back.
func (m *machine) correctsFirstRelease() bool {
	replacesFirst := IsFirstPending(m.Pool) && IsInProgress(m.Rollout)
	if !replacesFirst || len(m.Pool.RolloutChecks()) == 0 {
		return false
	}
	doOldPass := m.Watch != nil && m.Watch.Probes().PassedBefore()
	return !doOldPass
}

// leaveChecksToFirstRelease lets such a rollout complete although its checks fail too. They are then judged as those of a first release.
func (m *machine) leaveChecksToFirstRelease(d Decision) Decision {
	if !d.isFailing() || d.Reason != ProbesFail || !m.correctsFirstRelease() {
		return d
	}
	return Decision{Guard: &inventory.GuardResult{Verdict: inventory.VerdictFailed, Basis: inventory.BasisChecks, Message: d.Message}}
}
