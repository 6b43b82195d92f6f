package auth

import "github.com/doproxy/doproxy/inventory"

// CheckUnlock returns an error unless the caller owns a lock, or is an admin.
func (i *Identity) CheckUnlock(l *inventory.PoolLock) error {
	if l.By == i.Name || i.IsAdmin() {
		return nil
	}
	return errNotGranted(i, "the lock of a pool that is "+l.String(), "ask "+l.By+" or an admin to unlock it")
}

// CheckRestoredLock returns an error unless the caller is an admin, because a backup can name any caller.
func (i *Identity) CheckRestoredLock() error {
	if i.IsAdmin() {
		return nil
	}
	return errNotGranted(i, "a lock through a backup", "have an admin restore it")
}

// CheckRestoredRouting returns an error unless the caller is an admin, because a backup can set weights that the pool does not declare.
func (i *Identity) CheckRestoredRouting() error {
	if i.IsAdmin() {
		return nil
	}
	return errNotGranted(i, "shifted weights or a waiting redirect through a backup", "have an admin restore it")
}
