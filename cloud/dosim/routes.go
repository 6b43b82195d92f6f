package dosim

import (
	"net/http"
	"net/netip"
	"time"
)

// routes are all calls that the simulator answers. Variables in paths have the
// names that the API's reference gives them.
func (s *Sim) routes() http.Handler {
	mux := http.NewServeMux()
	s.apiRoutes(func(method, path string, h handle) { mux.Handle(method+" "+path, endpoint{s, method, path, h}) })
	s.adminRoutes(mux)

	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		endpoint{s, r.Method, "/", func(*request) answer { return notFound }}.ServeHTTP(w, r)
	})
	return mux
}

// register makes a route of a handle.
type register func(method, path string, h handle)

// scheduler starts the changes that take time. Sim implements it.
type scheduler interface {
	scheduleAdvance(when time.Time, droplet int)
	scheduleCompletion(a *action)
	scheduleAssign(a netip.Addr, droplet int, now time.Time)
	startAction(r *request, d *droplet, body *dropletActionBody) *action
	destroy(d *droplet, now time.Time)
}

// apiRoutes gives each part of the API what it needs.
func (s *Sim) apiRoutes(api register) {
	a := &s.account
	catalogueAPI{a}.routes(api)
	keyAPI{a}.routes(api)
	projectAPI{a}.routes(api)
	tagAPI{a}.routes(api)
	vpcAPI{a}.routes(api)
	peeringAPI{vpcAPI{a}, s.applyIsolation}.routes(api)
	dnsAPI{a}.routes(api)
	dropletAPI{a, s}.routes(api)
	firewallAPI{a, s.timeline, s.applyMachines}.routes(api)
	reserved := reservedAPI{a, s}
	reservedIPv4API{reserved, s.entry, "reserved_ip"}.routes(api)
	reservedIPv4API{reserved, s.entry, "floating_ip"}.routes(api)
	reservedIPv6API{reserved}.routes(api)
}
