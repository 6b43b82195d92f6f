package inventory

// Versions up to aa59ee90 store a placeholder for each element of a pool's lists that has exact or match, with a path that no site uses,
// and the element itself in a member of the pool. Such a record stays until the pool's next write, so every later version must read it.

// storedMatchers has the narrowed elements of a pool's lists, by the paths of their placeholders.
type storedMatchers struct {
	Routes    map[string]Route        `json:"routes,omitempty"`
	Redirects map[string]Redirect     `json:"redirects,omitempty"`
	Pending   map[string]PendingRoute `json:"pending_routes,omitempty"`
}

// storedPool is a Pool as the store may have it.
type storedPool struct {
	Pool
	Matchers storedMatchers `json:"matchers,omitzero"`
}

// decodeStored decodes a record, and replaces the placeholders of a pool.
func decodeStored(value []byte, r Record) error {
	p, isPool := r.(*Pool)
	if !isPool {
		_, unknown := r.header()
		return decodeKeeping(value, r, unknown)
	}
	var s storedPool
	err := decodeKeeping(value, &s, &s.unknown)
	restoreNarrowed(s.Backend.Routes, s.Matchers.Routes, func(r Route) string { return r.Path })
	restoreNarrowed(s.Backend.Redirects, s.Matchers.Redirects, func(r Redirect) string { return r.Path })
	restoreNarrowed(s.PendingRoutes, s.Matchers.Pending, func(r PendingRoute) string { return r.Path })
	*p = s.Pool
	return err
}

// restoreNarrowed replaces placeholders. An element whose placeholder an older version has removed stays removed.
func restoreNarrowed[T any](list []T, extracted map[string]T, path func(T) string) {
	for i := range list {
		if element, ok := extracted[path(list[i])]; ok {
			list[i] = element
		}
	}
}
