package inventory

// Uplink is what a node has found out about the public network. It is zero for a node that does not test it, such as an older one.
type Uplink struct {
	// Peers says, by name, whether this node can connect to the public address of each other one. A refused connection counts.
	Peers map[string]bool `json:"peers,omitempty"`
	// Restarting says, by name, whether this node can connect to the HAProxy of each other one whose restart was requested in the last 30
	// seconds. A refused connection does not count.
	Restarting map[string]bool `json:"restarting,omitempty"`
	// API is set only while some node doubts that it reaches DigitalOcean's API.
	API APIReach `json:"api,omitempty"`
	// IsIdle means that no request has arrived from outside for some seconds. It is set only while the API does not respond.
	IsIdle bool `json:"idle,omitempty"`
	// HasHandedOver means that the node gave up the leadership in the last ten minutes, because it did not reach the API.
	HasHandedOver bool `json:"handed_over,omitempty"`
}

// APIReach is the result of a node's last test requests to DigitalOcean's API. Only the API's own responses count, with any status.
type APIReach string

// The results. The empty one is unknown.
const (
	// APIResponds means that every recent request got a response.
	APIResponds APIReach = "responds"
	// APIDoubtful means that some did not.
	APIDoubtful APIReach = "doubtful"
	// APISilent means that none did.
	APISilent APIReach = "silent"
)
