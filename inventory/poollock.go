package inventory

import "time"

// PoolLock reserves a pool's releases for the caller who ran `doproxy rollout pause` while no rollout was in progress.
type PoolLock struct {
	By     string    `json:"by"` // an identity, such as token:ci
	Since  time.Time `json:"since"`
	Reason string    `json:"reason,omitempty"`
}

// String says who locked the pool, when and why.
func (l *PoolLock) String() string {
	text := "locked by " + l.By + " at " + l.Since.UTC().Format(time.RFC3339)
	if l.Reason == "" {
		return text
	}
	return text + ": " + l.Reason
}

// Excludes reports whether the lock, which may be nil, rejects the releases of a caller.
func (l *PoolLock) Excludes(caller string) bool { return l != nil && l.By != caller }
