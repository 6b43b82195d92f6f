package bucket

import (
	"slices"
	"time"
)

const (
	// minKept backups stay regardless of their age.
	minKept = 10
	// maxSkew is how far clocks may differ. S3 rejects requests beyond it.
	maxSkew = 15 * time.Minute
)

// Until returns the backups that can exist by now. One from the future was written with a wrong clock, and is older than it seems.
func Until(all []Backup, now time.Time) []Backup {
	return slices.DeleteFunc(slices.Clone(all), func(b Backup) bool { return b.Time.After(now.Add(maxSkew)) })
}

// Expired returns the backups to delete after one was written. existing is sorted by time, and does not include the new one.
func Expired(existing []Backup, written Backup, keepDays int) (old []Backup) {
	cutoff := written.Time.Add(-time.Duration(keepDays) * 24 * time.Hour)
	for _, b := range existing[:max(len(existing)+1-minKept, 0)] {
		if b.UID == written.UID && b.Time.Before(cutoff) {
			old = append(old, b)
		}
	}
	return old
}
