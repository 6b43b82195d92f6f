package auth

// CheckAccessRollback returns an error unless the caller may make a rollback that changes a field which controls access to a pool's
// droplets, or their own access. advice says what to do instead.
func (i *Identity) CheckAccessRollback(pool, field, advice string) error {
	if i.IsAdmin() {
		return nil
	}
	return errNotGranted(i, field+" of pool "+pool+", as this rollback would", advice)
}

// CheckAccessReturn returns an error unless the caller may bring back access that an admin removed from a pool's field.
func (i *Identity) CheckAccessReturn(pool, field, removed string) error {
	if i.IsAdmin() {
		return nil
	}
	return errNotGranted(i, field+" of pool "+pool+" to bring back "+removed+", which an admin removed",
		"update the file, or have an admin make this change")
}
