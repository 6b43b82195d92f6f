package inventory

// Backend says how HAProxy balances over a pool. Zero values mean the defaults
// named; the haproxy package refuses what cannot be.
//
// Besides the tags of package schema, each option has six traits, one from each group and in this order:
//
//	staged     one node tries a change before the others get it
//	immediate  all nodes get a change together, because they must agree on it
//	endpoint   it is staged and also a field of Endpoint, so old droplets keep the old value during a rollout
//
//	admin      only an admin may change it
//	deployer   so may a caller with allow_apply: it cannot take another pool's requests, send requests elsewhere or widen access
//
//	public     everyone who can read the pool sees it
//	secret     the API hides the secrets in it
//
//	http       only HTTP pools may set it
//	tcp        so may TCP pools
//	worker     so may TCP and worker pools
//
//	servers    it only decides the servers' addresses and weights, so templates need nothing for it
//	backend    templates need it in the backend section or for routing
//	frontend   templates need frontend rules for it, so the pool's requests do not take the fast path
//
//	moves      it limits requests or sets headers, so if it goes to another pool with a route, the old pool keeps it during the move
//	stays      it applies only to the pool that declares it, even while a route moves
//
//nolint:lll // a tag cannot be wrapped
type Backend struct {
	Port       uint16 `json:"port,omitempty" default:"80" min:"1" max:"65535" traits:"endpoint deployer public worker servers stays"`
	Balance    string `json:"balance,omitempty" oneof:"roundrobin leastconn random first source" traits:"staged deployer public tcp backend stays"`
	HealthPath string `json:"health_path,omitempty" default:"/" check:"url_path" traits:"endpoint deployer public tcp backend stays"`
	// HealthHost is the Host header of a health check, and HealthPort where it is sent. HealthStatus are the codes of healthy answers.
	HealthHost    string   `json:"health_host,omitempty" none:"localhost, or tls.server_name" check:"host_header" fold:"host" traits:"endpoint deployer public tcp backend stays"`
	HealthPort    uint16   `json:"health_port,omitempty" none:"port" min:"1" max:"65535" traits:"endpoint deployer public tcp backend stays"`
	HealthStatus  string   `json:"health_status,omitempty" default:"200-399" check:"status" traits:"endpoint deployer public tcp backend stays"`
	CheckInterval Duration `json:"check_interval,omitempty" default:"2s" min:"10ms" max:"1h" traits:"staged deployer public worker backend stays"`
	Fall          int      `json:"fall,omitempty" default:"3" min:"1" max:"1000" traits:"staged deployer public worker backend stays"`
	Rise          int      `json:"rise,omitempty" default:"2" min:"1" max:"1000" traits:"staged deployer public worker backend stays"`
	MaxConn       int      `json:"maxconn,omitempty" none:"no limit" zero:"no limit" min:"1" max:"10000000" traits:"staged deployer public tcp backend stays"`
	Hosts         []string `json:"hosts,omitempty" none:"any" check:"host" fold:"host" traits:"immediate admin public http backend stays"`
	Paths         []string `json:"paths,omitempty" none:"any" check:"path" traits:"immediate admin public http backend stays"`
	// Routes are further pairs of host and path. Hosts and Paths are shorthand for all of their combinations.
	Routes []Route `json:"routes,omitempty" none:"none" traits:"immediate admin secret http backend stays"`
	// RedirectHosts are other names, whose clients are sent to the first of Hosts.
	RedirectHosts []string `json:"redirect_hosts,omitempty" none:"none" check:"server_host" fold:"host" like:"www.example.com" traits:"immediate admin public http backend stays"`
	// HTTPSOnly sends clients to HTTPS that come without.
	HTTPSOnly bool `json:"https_only,omitempty" traits:"immediate deployer public http backend moves"`
	// Variables are the operator's own, for HAProxy templates.
	Variables map[string]string `json:"variables,omitempty" none:"none" check:"variable" traits:"staged admin secret worker backend stays"`

	// Protocol is what droplets speak. One that speaks HTTP/2 needs it for gRPC.
	Protocol string `json:"protocol,omitempty" oneof:"http/1.1 h2" traits:"endpoint deployer public http backend stays"`
	// HealthProtocol overrides Protocol for health checks, and HealthPlaintext sends them to HealthPort without TLS.
	HealthProtocol  string `json:"health_protocol,omitempty" oneof:"http/1.1 h2 grpc" none:"protocol" traits:"endpoint deployer public tcp backend stays"`
	HealthPlaintext bool   `json:"health_plaintext,omitempty" traits:"endpoint deployer public tcp backend stays"`

	// HealthAsClient gives health checks the site's name and scheme. A server stores the default, so nil is read as false.
	HealthAsClient *bool `json:"health_as_client,omitempty" none:"true if created with a container" traits:"staged deployer public http backend stays"`

	// StickyCookie is the name of a cookie by which clients come back to their droplet.
	StickyCookie string `json:"sticky_cookie,omitempty" none:"none" check:"cookie" like:"SRV" traits:"staged deployer public http frontend stays"`

	// GenerationCookie is the name of a cookie that keeps a client on one generation during a rollout.
	GenerationCookie string `json:"generation_cookie,omitempty" none:"none" check:"cookie" like:"GEN" traits:"staged deployer public http frontend stays"`
	// GenerationAffinity does the same with a cookie that is set only during a deploy. See PoolSpec.HasAffinity.
	GenerationAffinity *bool `json:"generation_affinity,omitempty" none:"true with a container" traits:"staged deployer public http backend stays"`
	// Split sends shares of the pool's requests to other pools. A pool that is TargetOnly has no routes of its own.
	Split      []SplitTarget `json:"split,omitempty" none:"none" most:"8" traits:"immediate admin public http frontend stays"`
	TargetOnly bool          `json:"target_only,omitempty" traits:"immediate admin public http frontend stays"`

	// TCPPort is where load balancers take connections for a pool that does not speak HTTP.
	TCPPort uint16 `json:"tcp_port,omitempty" none:"none" zero:"none" min:"1" max:"65535" traits:"staged admin public tcp backend stays"`

	// Timeout is how long a droplet may send nothing, before or during a response, or a connection to TCPPort may be idle.
	Timeout Duration `json:"timeout,omitempty" none:"haproxy.timeouts.server" min:"100ms" max:"24h" traits:"staged deployer public tcp backend moves"`

	// SlowStart is how long the weight of a droplet that begins to serve takes from 10 to 100 percent.
	SlowStart Duration `json:"slow_start,omitempty" none:"no ramp-up" zero:"no ramp-up" min:"100ms" max:"1h" traits:"staged deployer public tcp servers stays"`

	// RequestHeaders and ResponseHeaders are set in place of others of their names. An empty one is removed.
	RequestHeaders  map[string]string `json:"request_headers,omitempty" none:"none" check:"request_header" traits:"staged deployer secret http backend moves"`
	ResponseHeaders map[string]string `json:"response_headers,omitempty" none:"none" check:"response_header" traits:"staged deployer secret http frontend moves"`

	// RateLimit is nil if clients may send any number of requests.
	RateLimit *RateLimit `json:"rate_limit,omitempty" none:"no limit" traits:"staged deployer public http frontend moves"`

	// Maintenance is a page in place of the application, and ErrorPage what clients get when no droplet answers.
	Maintenance *Maintenance `json:"maintenance,omitempty" none:"none" traits:"immediate deployer public http backend stays"`
	ErrorPage   string       `json:"error_page,omitempty" none:"a short text" check:"page" file:"error_page_file" traits:"staged deployer public http backend stays"`

	// RemoteAddress is one of RemoteAddresses, and Locality one of Localities; default the first.
	RemoteAddress string `json:"remote_address,omitempty" oneof:"public private" traits:"staged admin public worker servers stays"`
	Locality      string `json:"locality,omitempty" oneof:"none prefer backup" traits:"staged deployer public tcp backend stays"`
	// TLS is nil for droplets that take requests in plain text.
	TLS *BackendTLS `json:"tls,omitempty" none:"plain text" traits:"endpoint deployer public tcp backend stays"`
	// PlaintextOverInternet allows requests in plain text to the public addresses of droplets in other regions.
	PlaintextOverInternet bool `json:"plaintext_over_internet,omitempty" traits:"staged admin public tcp servers stays"`

	// Access restricts who may send requests. Of Redirects, the first that matches applies.
	Access    []AccessRule `json:"access,omitempty" none:"none" most:"20" traits:"immediate admin secret tcp frontend stays"`
	Redirects []Redirect   `json:"redirects,omitempty" none:"none" traits:"immediate admin public http frontend stays"`
	// Compression compresses text responses with gzip.
	Compression bool `json:"compression,omitempty" traits:"staged admin public http backend stays"`
	// ProxyProtocol is the version of the PROXY protocol header that droplets get.
	ProxyProtocol string `json:"proxy_protocol,omitempty" oneof:"v1 v2" none:"none" traits:"endpoint admin public tcp backend stays"`
	// StickyCookieOptions is nil for a session cookie with SameSite=Lax.
	StickyCookieOptions *CookieOptions `json:"sticky_cookie_options,omitempty" none:"none" traits:"staged admin public http frontend stays"`
	// RequestID names a header that is set to a new UUID in each request and its response.
	RequestID string `json:"request_id,omitempty" none:"none" check:"request_id" like:"X-Request-Id" traits:"staged admin public http frontend moves"`
	// MaxBodyMiB limits request bodies.
	MaxBodyMiB int `json:"max_body_mib,omitempty" none:"no limit" zero:"no limit" min:"1" max:"1000000" traits:"staged admin public http frontend moves"`

	// Rules have options for some of the pool's requests.
	Rules []Rule `json:"rules,omitempty" none:"none" most:"50" traits:"immediate admin secret http frontend moves"`
	// RequestHeadersFrom sets headers to a property of the request, which is one of HeaderSources.
	RequestHeadersFrom map[string]string `json:"request_headers_from,omitempty" none:"none" check:"header_source" most:"20" traits:"staged deployer public http backend moves"`
	// MaxRequestsPerClient limits the requests that each client has in progress on a node.
	MaxRequestsPerClient int `json:"max_requests_per_client,omitempty" none:"no limit" zero:"no limit" min:"1" max:"1000000" traits:"staged deployer public http frontend moves"`
	// AbortOnClose ends a request when its client closes the connection.
	AbortOnClose *bool `json:"abort_on_close,omitempty" none:"true" traits:"staged deployer public http backend stays"`
}
