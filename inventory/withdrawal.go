package inventory

// Withdrawal records a credential that a pool no longer has, so that an older file can be recognized.
type Withdrawal struct {
	Kind string `json:"kind"`
	Name string `json:"name,omitempty"`
	// Hash is a keyed hash of the value. It is empty if the name identifies the credential.
	Hash string `json:"hash,omitempty"`
	// IsBinding means that a command replaced the secret, or that an admin removed the access. The return of others is only reported.
	IsBinding bool `json:"binding,omitempty"`
}
