package dosim

import "encoding/json"

// Managed has the account's managed resources, each in the API's own form. The simulator lists them but does not run them.
type Managed struct {
	LoadBalancers  []json.RawMessage `json:"load_balancers"`
	Certificates   []json.RawMessage `json:"certificates"`
	AutoscalePools []json.RawMessage `json:"autoscale_pools"`
}

func (s *Sim) managedRoutes(api register) {
	m := &s.options.Managed
	api("GET", "/v2/load_balancers", func(r *request) answer { return page(r, "load_balancers", m.LoadBalancers) })
	api("GET", "/v2/certificates", func(r *request) answer { return page(r, "certificates", m.Certificates) })
	api("GET", "/v2/droplets/autoscale", func(r *request) answer { return page(r, "autoscale_pools", m.AutoscalePools) })
}
