package inventory

import "cmp"

// DefaultProject returns the project of load balancers, and of pools without one.
func (s *Settings) DefaultProject() string { return cmp.Or(s.Defaults, &Defaults{}).Project }

// Or returns the defaults of a file, with the stored value for each key that the file omits. An empty section clears all.
func (d *Defaults) Or(stored *Defaults) *Defaults {
	if d == nil || stored == nil || len(d.SSHKeys) == 0 && d.Project == "" {
		return cmp.Or(d, stored)
	}
	merged := &Defaults{SSHKeys: d.SSHKeys, Project: cmp.Or(d.Project, stored.Project)}
	if len(d.SSHKeys) == 0 {
		merged.SSHKeys = stored.SSHKeys
	}
	return merged
}
