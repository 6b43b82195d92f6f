package bucket

import (
	"time"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

const timeLayout = "20060102T150405Z"

var (
	backupName = lazyregexp.New(`^backup-(\d{8}T\d{6}Z)-([\w-]{1,64})\.yml\.age$`)
	auditName  = lazyregexp.New(`^audit-[\w.-]+\.age$`)
)

// Backup is what the name of a backup says. Only its signature proves it.
type Backup struct {
	Time time.Time
	UID  string
}

// Name returns the name of the object. Names sort by time.
func (b Backup) Name() string {
	return "backup-" + b.Time.UTC().Format(timeLayout) + "-" + b.UID + ".yml" + suffix
}

// Backups returns the backups among some names, in the same order.
func Backups(names ...string) (all []Backup) {
	for _, name := range names {
		if m := backupName.FindStringSubmatch(name); m != nil {
			if t, err := time.Parse(timeLayout, m[1]); err == nil {
				all = append(all, Backup{Time: t, UID: m[2]})
			}
		}
	}
	return all
}

// AuditName returns the name of the object for a file of an audit log.
func AuditName(file string) string { return "audit-" + file + suffix }
