package inventory

// SetBy has the identities, such as token:ci, that set some of a pool's values. An empty one is unknown, as in older records.
type SetBy struct {
	// Image set the image with ImageDigest. The pool has another digest after an automatic rollback, or a change by an older agent.
	Image       string `json:"image,omitempty"`
	ImageDigest string `json:"image_digest,omitempty"`
	// Maintenance turned on backend.maintenance.enabled.
	Maintenance string `json:"maintenance,omitempty"`
}
