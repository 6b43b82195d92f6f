package condition

// Guide says what the web UI offers beside a condition.
type Guide struct {
	Links   []Link
	Actions []Action
	// ReplacesFix is set if the links and buttons cover the condition's fix. Other fixes need a file, a shell or DigitalOcean.
	ReplacesFix bool
}

// Link is a view that says more about a condition.
type Link int

// The views of the condition's pool, followed by those of the cluster.
const (
	ToDroplets Link = iota
	ToLogs
	ToErrors
	ToReleases
	ToSize
	ToJobs
	ToRouting

	ToNodes
	ToCertificates
	ToAddresses
)

// Action is a request that may end a condition.
type Action string

// The actions. Their values are the web UI's names for them.
const (
	Resume        Action = "resume"
	ResumeRollout Action = "resume-rollout"
	Undo          Action = "undo"
	Undrain       Action = "undrain"
)
