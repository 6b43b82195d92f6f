package auth

// CheckScriptRollback returns an error unless the caller may make a rollback that changes a pool's host scripts, which run as root.
// advice says what to do instead.
func (i *Identity) CheckScriptRollback(pool, advice string) error {
	if i.IsAdmin() {
		return nil
	}
	return errNotGranted(i, "template.container.host_scripts of pool "+pool+", as this rollback would", advice)
}
