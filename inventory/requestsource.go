package inventory

// RequestSource is where most requests come from. It is empty if there are too few to tell.
type RequestSource string

// The sources of requests. All but FromClients suggest a proxy in front of the load balancers.
const (
	FromClients        RequestSource = "clients"
	FromCloudflare     RequestSource = "cloudflare"
	FromPrivateNetwork RequestSource = "private"
)
