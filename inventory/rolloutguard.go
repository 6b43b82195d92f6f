package inventory

// GuardResult is what the rollout guard knew about a generation when its rollout completed.
type GuardResult struct {
	// Verdict is VerdictPassed or VerdictInconclusive. It is VerdictFailed if a quarter or more of the clients' requests fail.
	Verdict Verdict `json:"verdict"`
	// Message has the evidence.
	Message string `json:"message,omitempty"`
	// IsOutage means that most requests fail, after a rollback or although they succeeded before the rollout.
	IsOutage bool `json:"outage,omitempty"`
}

// IsRolloutGuarded reports whether a pool's rollout is running, and is stopped if its requests fail. A rollback never is.
func (s *State) IsRolloutGuarded(pool string) bool {
	p, r := s.Pools.Get(pool), s.Rollouts.Get(pool)
	if p == nil || r == nil || r.Phase == RolloutComplete || r.Paused != nil {
		return false
	}
	isTurnedOff := r.SkipsGuard || (p.Rollout != nil && p.Rollout.Guard == ActionNone)
	if p.Worker || isTurnedOff {
		return false
	}
	g := s.Generation(pool, r.Generation)
	return g != nil && (g.Trigger == TriggerTemplate || g.Trigger == TriggerRestart)
}
