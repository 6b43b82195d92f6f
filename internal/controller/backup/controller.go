// Package backup writes the cluster's backups to a bucket, and saves the audit logs of load balancers before they are removed.
package backup

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/remote/bucket"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

const (
	day = 24 * time.Hour
	// settleTime lets the changes of one command share a backup. It also bounds their rate, and is the first delay after a failure.
	settleTime = 5 * time.Second
	maxBackoff = 5 * time.Minute
	// maxDeletes bounds the expired backups that are deleted after one write.
	maxDeletes = 200
)

// Options are the dependencies of the controller.
type Options struct {
	Keys      inventory.Keys
	Transport http.RoundTripper
	// Export returns a complete backup of a state, or an error.
	Export func(ctx context.Context, st *inventory.State, now time.Time) ([]byte, error)
}

// outcome is the result of an attempt. It has both members if only the retention failed.
type outcome struct {
	written *inventory.LastBackup
	problem *inventory.Condition
}

type controller struct {
	Options

	last      *inventory.LastBackup // written in this term
	problems  []inventory.Condition
	hasBegun  bool
	isBusy    bool
	attempted string    // the digest of the last attempt
	due       time.Time // of the next attempt; zero if none is pending
	failures  int
	began     inventory.Revision // of the state of the last attempt, or else of the term's first
}

// New returns the controller for one term of leadership.
func New(o Options) control.Controller {
	c := &controller{Options: o}
	return control.Controller{
		Name: "backup", Plan: c.plan, CallTimeout: 2 * time.Minute,
		IsUnused:    func(st *inventory.State) bool { return !st.Settings.Backups.IsEnabled() },
		MinInterval: 2 * time.Second, RetryMin: time.Second, RetryMax: time.Minute,
	}
}

func (c *controller) plan(v control.View) (out control.Plan) {
	st := v.State
	if st.Err != nil || !st.Listed || st.Meta == nil {
		return out
	}
	if !c.hasBegun && st.Report != nil { // a change of leader does not end the conditions
		c.problems = slices.DeleteFunc(slices.Clone(st.Report.Conditions), func(c inventory.Condition) bool {
			return c.Type != condition.BackupFailing && c.Type != condition.BackupHeld
		})
	}
	if c.hasBegun = true; !st.Settings.Backups.IsEnabled() {
		c.problems = nil
		return control.Plan{Report: &control.Report{}}
	}
	out.Report = &control.Report{Conditions: slices.Clone(c.problems)}
	last, now, digest := st.LastBackup, v.Now.Add(v.WallAhead), digestOf(st)
	c.began = cmp.Or(c.began, st.Revision)
	isRequested := st.Verify != nil && st.Verify.Repair && st.Verify.Mod > c.began // the bucket may have lost the last one
	// Settings that were changed and changed back have the same digest, and `backup enable` waits for a backup after any change.
	hasSameContent := last != nil && last.Digest == digest && last.Mod > st.Settings.Mod
	isCurrent := hasSameContent && !isRequested && now.Sub(last.Time).Abs() < day
	switch {
	case c.last != nil && (last == nil || last.URL != c.last.URL):
		out.Groups = []control.Group{c.record(last)}
	case c.isBusy:
	case isCurrent && (len(c.problems) == 0 || c.last != nil && c.failures == 0): // a failed retention waits for the next backup
		c.due, out.Next = time.Time{}, v.Now.Add(last.Time.Add(day).Sub(now))
	default:
		if soon := v.Now.Add(settleTime); c.due.IsZero() || digest != c.attempted && soon.Before(c.due) {
			c.due = soon
		}
		if v.Now.Before(c.due) {
			out.Next = c.due
		} else {
			out.Calls = []control.Call{c.attempt(st, digest, now)}
		}
	}
	return out
}

// record replaces the stored record, which may be nil, with this term's last backup.
func (c *controller) record(stored *inventory.LastBackup) (g control.Group) {
	next := *c.last
	if stored != nil {
		next.Mod = stored.Mod
	}
	g.Writes.Add(inventory.Put(c.Keys, &next))
	return g
}

func (c *controller) attempt(st *inventory.State, digest string, now time.Time) control.Call {
	return control.NewCall("write backup",
		func(time.Time) { c.isBusy, c.attempted, c.began = true, digest, st.Revision },
		func(ctx context.Context) (outcome, error) {
			return c.write(ctx, st, now.UTC().Truncate(time.Second)), nil
		},
		func(a control.Answer[outcome]) {
			c.isBusy, c.problems = false, nil
			if a.Value.problem != nil {
				c.problems = []inventory.Condition{*a.Value.problem}
			}
			if a.Value.written == nil {
				c.due = a.Ended.Add(min(settleTime<<min(c.failures, 10), maxBackoff))
				c.failures++
				return
			}
			c.last, c.due, c.failures = a.Value.written, time.Time{}, 0
			c.last.Digest = digest
		})
}

// write writes one backup, and then deletes expired ones.
func (o Options) write(ctx context.Context, st *inventory.State, now time.Time) (out outcome) {
	const bucketFix = "check the bucket and its access key; `doproxy backup enable` stores new ones"
	report := func(kind inventory.EventType, fix, format string, args ...any) outcome {
		out.problem = &inventory.Condition{Key: string(kind), Type: kind, Message: fmt.Sprintf(format, args...), Fix: fix}
		return out
	}
	settings := st.Settings.Backups
	var names []string
	folder, err := openFolder(settings, o.Transport)
	if err == nil {
		names, err = folder.List(ctx)
	}
	if err != nil {
		return report(condition.BackupFailing, bucketFix, "backups fail: %v", err)
	}
	next := bucket.Backup{Time: now, UID: st.Meta.UID}
	existing := bucket.Until(bucket.Backups(names...), now)
	if len(existing) > 0 {
		newest := existing[len(existing)-1]
		if why := reasonToHold(st, newest); why != "" {
			return report(condition.BackupHeld, "finish the recovery, or choose another folder with `doproxy backup enable`",
				"no backup is written after %s, because %s", folder.URL(newest.Name()), why)
		}
		if !now.After(newest.Time) { // the previous leader's clock was ahead
			next.Time = newest.Time.Add(time.Second)
		}
	}
	content, err := o.Export(ctx, st, next.Time)
	if err != nil {
		return report(condition.BackupFailing, "resolve the other problems in `doproxy status`", "a backup would be incomplete: %v", err)
	}
	if err := upload(ctx, folder, settings, next.Name(), content); err != nil {
		return report(condition.BackupFailing, bucketFix, "backups fail: %v", err)
	}
	out.written = &inventory.LastBackup{URL: folder.URL(next.Name()), Time: next.Time, Pools: st.Pools.Len()}
	old := expired(ctx, folder, existing, next, schema.WithDefaults(*settings).KeepDays)
	for _, b := range old[:min(len(old), maxDeletes)] {
		if err := folder.Delete(ctx, b.Name()); err != nil {
			return report(condition.BackupFailing, "let the access key delete objects, or raise backups.keep_days",
				"expired backups remain: %v", err)
		}
	}
	return out
}

// expired returns the backups that are too old both by this clock and by the bucket's, so that a clock that is ahead deletes none. A key
// that may not read cannot ask for the bucket's time.
func expired(ctx context.Context, folder *bucket.Folder, existing []bucket.Backup, written bucket.Backup, keepDays int) []bucket.Backup {
	old := bucket.Expired(existing, written, keepDays)
	if len(old) == 0 {
		return nil
	}
	bucketTime, err := folder.WrittenAt(ctx, written.Name())
	switch {
	case bucket.IsDenied(err):
		return old
	case err != nil:
		return nil // until the next backup
	}
	written.Time = timing.Sooner(written.Time, bucketTime)
	return bucket.Expired(existing, written, keepDays)
}

func openFolder(settings *inventory.Backups, transport http.RoundTripper) (*bucket.Folder, error) {
	return bucket.Open(settings.URL, bucket.Credentials{ID: settings.AccessKeyID, Secret: settings.SecretAccessKey}, transport)
}

func upload(ctx context.Context, folder *bucket.Folder, settings *inventory.Backups, name string, content []byte) error {
	sealed, err := bucket.Seal(settings, name, content)
	if err != nil {
		return err
	}
	return folder.Put(ctx, name, sealed)
}
