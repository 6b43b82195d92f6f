package dosim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"time"
)

// What Options' zero values stand for.
const (
	DefaultToken           = "sim-token"
	DefaultDropletPort     = 8080
	DefaultDropletLimit    = 10000
	DefaultReservedIPLimit = 500
	DefaultAssignLag       = time.Second
	DefaultNotFoundFor     = 2 * time.Second
	// AutoPrefix lets the simulator choose a free /16 of 127.0.0.0/8.
	AutoPrefix = "auto"
)

// Options says how a simulator behaves. The zero value is usable: everything
// happens at once, nothing is limited and nothing is kept. Only reads of reserved IPs lag.
type Options struct {
	// Token is the bearer token that API calls must carry; "" is DefaultToken. It has every scope.
	Token string
	// LimitedTokens are further tokens, each with the scopes that it has, such as droplet:read.
	LimitedTokens map[string][]string

	// BootDelay is how long a created droplet stays "new".
	BootDelay time.Duration
	// AppDelay is how long after "active" the droplet's HTTP server answers.
	AppDelay time.Duration
	// DeleteDelay is how long a deleted droplet still exists and answers.
	DeleteDelay time.Duration
	// ActionDelay is how long droplet and reserved IP actions stay "in-progress".
	ActionDelay time.Duration
	// ListLag is how long a created droplet is missing from lists.
	ListLag time.Duration
	// GetLag is how long a created droplet, action, firewall, SSH key, tag, reserved IP or DNS record is unknown to requests that name it:
	// they get 404 if it is in the path, and 422 if the body refers to it. Lists are not affected.
	GetLag time.Duration
	// FirewallDelay is how long the change of a firewall is pending before it reaches the droplets.
	FirewallDelay time.Duration
	// DeleteLag is how long lists and gets still show a droplet that is gone.
	DeleteLag time.Duration

	// TagLag is how long lists by a tag still miss a droplet that has got it after it was created.
	TagLag time.Duration

	// AssignLag is how long after the action gets and lists still show the previous holder of a reserved IP; 0 is DefaultAssignLag.
	AssignLag time.Duration
	// NotFoundFor is how long gets then respond with 404, for one in three moves and new addresses; 0 is DefaultNotFoundFor.
	NotFoundFor time.Duration
	// Seed decides which moves and addresses those are.
	Seed uint64
	// ConsistentIPs turns both off: reads show each change of a reserved IP immediately.
	ConsistentIPs bool

	// DropletPort is the TCP port of every droplet's HTTP server; 0 is DefaultDropletPort.
	DropletPort int
	// DropletTLSPort is the TCP port at which the droplets serve the same over HTTPS, with a certificate for the
	// droplet's name and addresses that the simulator's own authority has signed; see Sim.CA. 0 is none.
	DropletTLSPort int
	// TLSNames are DNS names that each of these certificates has as well.
	TLSNames []string
	// DropletPrefix is the /16 that droplets get their addresses from, written
	// "127.100"; "" and "auto" choose a free one of 127.64 to 127.127.
	DropletPrefix string
	// Machines runs the droplets of its images as whole machines; nil has all be HTTP servers of the simulator. Their
	// addresses are in 198.18.0.0/16, and Listen must open others there. Reserved IPs lead to their droplets at every port.
	Machines Machines
	// EntryPorts are the TCP ports at which every reserved IPv4 address listens
	// and forwards to the droplet that holds it, to its private address and the
	// same port. Without any, nothing listens on reserved IPs.
	EntryPorts []int
	// MoveDelay is how long after an assign connections still go to the droplet
	// that held the address before.
	MoveDelay time.Duration
	// CutOnMove resets the connections that are open when their address moves;
	// otherwise they stay with their droplet.
	CutOnMove bool

	// Listen opens the droplets' HTTP servers at "address:port"; nil opens them on this
	// machine's network. With listeners in memory a Sim works in simulated time
	// (testing/synctest); EntryPorts need the machine's network.
	Listen func(address string) (net.Listener, error)

	// Behaviours are how droplets misbehave, by what they are made from; of several that select
	// a droplet the last counts.
	Behaviours []BehaviourRule
	// Application is called each time that a droplet's application starts. The handler that it returns serves the droplet's requests in
	// place of the built-in responses, which nil selects. Application must not call the simulator, and may be nil.
	Application func(DropletView) http.Handler

	// WithdrawnImages are slugs of the catalogue that have reached their end of life, as debian-12-x64 has at DigitalOcean: they are
	// not listed, a get returns 404, and a create or rebuild returns 422.
	WithdrawnImages []string

	// Managed are the load balancers and autoscale pools that the account lists.
	Managed Managed

	// DropletLimit is how many droplets the account may have; 0 is DefaultDropletLimit.
	DropletLimit int
	// ReservedIPLimit is how many reserved IPv4 addresses it may have; 0 is DefaultReservedIPLimit.
	ReservedIPLimit int
	// RestrictSizes allows only the sizes of a new account's tier. The others are missing from the list of sizes, although regions list
	// them, and a create returns 422.
	RestrictSizes bool

	// RateLimitHour and RateLimitMinute are how many calls are answered in any
	// hour and any minute; 0 is no limit.
	RateLimitHour   int
	RateLimitMinute int
	// RateLimitKeyLists is how many lists of SSH keys are served in any minute, independently of those limits. With 0, they count like
	// other calls. DigitalOcean allows KeyListsPerMinute.
	RateLimitKeyLists int

	// StateFile keeps the state over restarts; "" keeps nothing. The file is
	// written shortly after a change, and by Close.
	StateFile string

	// Logger gets what happens to droplets; nil discards it.
	Logger *slog.Logger
}

// Validate reports every field that New would refuse.
func (o Options) Validate() error {
	var errs []error
	for _, d := range []struct {
		name  string
		value time.Duration
	}{
		{"BootDelay", o.BootDelay}, {"AppDelay", o.AppDelay}, {"DeleteDelay", o.DeleteDelay},
		{"ActionDelay", o.ActionDelay}, {"ListLag", o.ListLag}, {"DeleteLag", o.DeleteLag},
		{"MoveDelay", o.MoveDelay}, {"TagLag", o.TagLag}, {"GetLag", o.GetLag}, {"FirewallDelay", o.FirewallDelay},
		{"AssignLag", o.AssignLag}, {"NotFoundFor", o.NotFoundFor},
	} {
		if d.value < 0 {
			errs = append(errs, fmt.Errorf("%s is %s: give a duration of 0 or more", d.name, d.value))
		}
	}
	for _, n := range []struct {
		name  string
		value int
	}{
		{"DropletLimit", o.DropletLimit}, {"RateLimitHour", o.RateLimitHour}, {"RateLimitMinute", o.RateLimitMinute},
		{"ReservedIPLimit", o.ReservedIPLimit}, {"RateLimitKeyLists", o.RateLimitKeyLists},
	} {
		if n.value < 0 {
			errs = append(errs, fmt.Errorf("%s is %d: give 0 or more", n.name, n.value))
		}
	}
	for i, rule := range o.Behaviours {
		if err := rule.Behaviour.validate(); err != nil {
			errs = append(errs, fmt.Errorf("behaviour %d of Behaviours: %w", i+1, err))
		}
	}
	errs = append(errs, checkWithdrawn(o.WithdrawnImages))
	if o.Machines != nil && (o.Listen == nil || o.DropletPrefix != "" && o.DropletPrefix != AutoPrefix || o.StateFile != "" || o.CutOnMove) {
		errs = append(errs, errors.New("Machines need Listen, have their own DropletPrefix, and end with the simulator: "+
			"leave DropletPrefix, StateFile and CutOnMove empty"))
	}
	if o.DropletPort < 0 || o.DropletPort > 65535 {
		errs = append(errs, fmt.Errorf("DropletPort is %d: give a TCP port, 1 to 65535", o.DropletPort))
	}
	if o.DropletTLSPort < 0 || o.DropletTLSPort > 65535 || o.DropletTLSPort != 0 && o.DropletTLSPort == o.withDefaults().DropletPort {
		errs = append(errs, fmt.Errorf("DropletTLSPort is %d: give a TCP port other than DropletPort, or 0 for none", o.DropletTLSPort))
	}
	if o.Listen != nil && len(o.EntryPorts) > 0 {
		errs = append(errs, errors.New("EntryPorts need the machine's network: leave Listen nil, or have no EntryPorts"))
	}
	for i, port := range o.EntryPorts {
		if port < 1 || port > 65535 {
			errs = append(errs, fmt.Errorf("EntryPorts has %d: give a TCP port, 1 to 65535", port))
		} else if slices.Contains(o.EntryPorts[:i], port) {
			errs = append(errs, fmt.Errorf("EntryPorts has %d twice: give it once", port))
		}
	}
	if o.DropletPrefix != "" && o.DropletPrefix != AutoPrefix {
		if _, err := parsePrefix(o.DropletPrefix); err != nil {
			errs = append(errs, fmt.Errorf("DropletPrefix: %w", err))
		}
	}
	return errors.Join(errs...)
}

// withDefaults fills in what the zero values stand for.
func (o Options) withDefaults() Options {
	if o.Token == "" {
		o.Token = DefaultToken
	}
	if o.DropletPort == 0 {
		o.DropletPort = DefaultDropletPort
	}
	if o.Machines != nil {
		o.DropletPrefix = machineBlock.String()
	}
	if o.DropletPrefix == "" {
		o.DropletPrefix = AutoPrefix
	}
	if o.Listen == nil {
		var config net.ListenConfig
		config.SetMultipathTCP(false) // its sockets have no signatures; see requireSignature
		o.Listen = func(address string) (net.Listener, error) {
			return config.Listen(context.Background(), "tcp4", address)
		}
	}
	if o.DropletLimit == 0 {
		o.DropletLimit = DefaultDropletLimit
	}
	if o.ReservedIPLimit == 0 {
		o.ReservedIPLimit = DefaultReservedIPLimit
	}
	o.AssignLag = cmp.Or(o.AssignLag, DefaultAssignLag)
	o.NotFoundFor = cmp.Or(o.NotFoundFor, DefaultNotFoundFor)
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o
}

// parsePrefix reads "127.X", or the prefix of machines.
func parsePrefix(s string) (block, error) {
	if s == machineBlock.String() {
		return machineBlock, nil
	}
	a, err := netip.ParseAddr(s + ".0.0")
	if err != nil || !a.Is4() || a.As4()[0] != 127 || a.As4()[1] == 0 {
		return block{}, fmt.Errorf("%q is not a /16 of 127.0.0.0/8: write it like \"127.100\" (127.0 is the host's own), or \"auto\"", s)
	}
	return block{127, a.As4()[1]}, nil
}
