package inventory

import (
	"reflect"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/lists"
)

// Endpoint is the part of a pool's backend that says where and how an application answers. It belongs to the template that brings the
// application: where one request changes both, droplets of the former template keep the former endpoint until they are replaced. Changed
// alone, it is that of all droplets at once.
type Endpoint struct {
	Port         uint16      `json:"port,omitempty"`
	HealthPath   string      `json:"health_path,omitempty"`
	HealthHost   string      `json:"health_host,omitempty"`
	HealthPort   uint16      `json:"health_port,omitempty"`
	HealthStatus string      `json:"health_status,omitempty"`
	TLS          *BackendTLS `json:"tls,omitempty"`
	Protocol     string      `json:"protocol,omitempty"`

	HealthProtocol  string `json:"health_protocol,omitempty"`
	HealthPlaintext bool   `json:"health_plaintext,omitempty"`
	ProxyProtocol   string `json:"proxy_protocol,omitempty"`
}

// FormerEndpoint is an Endpoint of templates that a pool had.
type FormerEndpoint struct {
	Endpoint
	// TemplateHashes are the Droplet.TemplateHash of those templates.
	TemplateHashes []string `json:"template_hashes"`
	// Ended is when the pool got another one. Adopted droplets from before, whose template nobody knows, have this one too.
	Ended time.Time `json:"ended"`
}

// Endpoint returns that of the backend.
func (b *Backend) Endpoint() Endpoint {
	return Endpoint{
		Port: b.Port, HealthPath: b.HealthPath, HealthHost: b.HealthHost, HealthPort: b.HealthPort, HealthStatus: b.HealthStatus, TLS: b.TLS,
		Protocol: b.Protocol, HealthProtocol: b.HealthProtocol, HealthPlaintext: b.HealthPlaintext, ProxyProtocol: b.ProxyProtocol,
	}
}

// WithEndpoint returns the backend with another endpoint.
func (b Backend) WithEndpoint(e Endpoint) Backend {
	b.Port, b.HealthPath, b.TLS, b.Protocol = e.Port, e.HealthPath, e.TLS, e.Protocol
	b.HealthHost, b.HealthPort, b.HealthStatus = e.HealthHost, e.HealthPort, e.HealthStatus
	b.HealthProtocol, b.HealthPlaintext, b.ProxyProtocol = e.HealthProtocol, e.HealthPlaintext, e.ProxyProtocol
	return b
}

// isSameEndpoint says whether two backends have the same endpoint. A default is the same as its absence.
func isSameEndpoint(a, b Backend) bool { return IsSameBackend(b.WithEndpoint(a.Endpoint()), b) }

// BackendOf returns the pool's backend as it is for a droplet: with the endpoint of the droplet's template.
func (p *Pool) BackendOf(d *Droplet) Backend {
	b := p.backendOfTemplate(d)
	b.HealthHost = p.healthHost(b.HealthHost, d.TemplateHash)
	return b
}

func (p *Pool) backendOfTemplate(d *Droplet) Backend {
	for i := range p.FormerEndpoints {
		former := &p.FormerEndpoints[i]
		isAdopted := d.TemplateHash == ""
		if isAdopted && d.Created.Before(former.Ended) || !isAdopted && slices.Contains(former.TemplateHashes, d.TemplateHash) {
			return p.Backend.WithEndpoint(former.Endpoint)
		}
	}
	return p.Backend
}

// RestoreTemplate gives the pool the template of one of its generations again, with the endpoint and the numbers that belong to it.
func (p *Pool) RestoreTemplate(g *Generation) {
	if len(p.SizingChanges) > 0 {
		*p = *p.sizedFor(g.Number)
	}
	p.Backend = p.backendOfTemplate(&Droplet{TemplateHash: g.Template.Hashes()[0]})
	project := p.Template.Project // it belongs to no generation
	p.Template = g.Template.WithCredentialsOf(&p.Template)
	p.Template.Project = project
	if c := p.Template.Container; c != nil && c.Port != 0 {
		p.Backend.Port = c.Port
	}
}

// ShareEndpoint gives the droplets of a template the former endpoint of another, if that has one.
func (p *Pool) ShareEndpoint(from, to *Template) {
	p.FormerEndpoints = slices.Clone(p.FormerEndpoints)
	for i, e := range p.FormerEndpoints {
		if slices.Contains(e.TemplateHashes, from.Hashes()[0]) {
			p.FormerEndpoints[i].TemplateHashes = lists.Set(e.TemplateHashes, to.Hashes())
		}
	}
}

// KeepEndpoints has next, which is to take the place of the pool of its name in the state, remember the endpoints of former templates. A
// template that comes back without another endpoint in the same request has its own again.
//
// If none of the droplets works, the former endpoint may be the reason: then all get the new one.
func KeepEndpoints(st *State, next *Pool, now time.Time) {
	former := st.Pools.Get(next.Name)
	isChanged := !isSameEndpoint(former.Backend, next.Backend)
	isOfTemplate := !next.Template.IsEquivalent(&former.Template)
	if !isChanged && (!isOfTemplate || len(former.FormerEndpoints) == 0) {
		return
	}
	var known []string // hashes whose endpoint is decided
	if isChanged {
		known = next.Template.Hashes()
	}
	next.FormerEndpoints = nil
	for _, e := range former.FormerEndpoints {
		e.TemplateHashes = slices.DeleteFunc(slices.Clone(e.TemplateHashes), func(hash string) bool { return slices.Contains(known, hash) })
		if isNeeded(st, former.Name, e.TemplateHashes) {
			next.FormerEndpoints = append(next.FormerEndpoints, e)
		}
	}
	droplets := st.PoolDroplets(former.Name)
	if !isChanged || !isOfTemplate || len(droplets) > 0 && !hasHealthy(st, former.Name) {
		return
	}
	for _, e := range next.FormerEndpoints {
		known = append(known, e.TemplateHashes...)
	}
	backend := former.formerBackend(next)
	if staged := st.StagedBackends.Get(former.Name); staged.IsPending() {
		backend = staged.FormerBackend(former) // what changes it has not proved itself
	}
	hashes := former.Template.Hashes()
	for _, d := range droplets {
		hashes = append(hashes, d.TemplateHash)
	}
	for _, g := range st.PoolGenerations(former.Name) {
		hashes = append(hashes, g.Template.Hashes()...)
	}
	hashes = slices.DeleteFunc(lists.Set(hashes), func(hash string) bool { return hash == "" || slices.Contains(known, hash) })
	if len(hashes) > 0 {
		next.FormerEndpoints = append(next.FormerEndpoints, FormerEndpoint{Endpoint: backend.Endpoint(), TemplateHashes: hashes, Ended: now})
	}
}

// isNeeded says whether a droplet of a pool has one of the templates with these hashes, or the pool may go back to one.
func isNeeded(st *State, pool string, hashes []string) bool {
	has := func(hash string) bool { return slices.Contains(hashes, hash) }
	return slices.ContainsFunc(st.PoolDroplets(pool), func(d *Droplet) bool { return has(d.TemplateHash) }) ||
		slices.ContainsFunc(st.PoolGenerations(pool), func(g *Generation) bool { return slices.ContainsFunc(g.Template.Hashes(), has) })
}

// IsServedAlike says whether pools differ in nothing but how many droplets they want and what the leader notes of them, so that a load
// balancer serves both in the same way. Its cost follows the records that differ.
func IsServedAlike(a, b Pools) bool {
	for name := range a.Changed(b) {
		p, q := a.Get(name), b.Get(name)
		if p == nil || q == nil || !reflect.DeepEqual(&p.PoolSpec, &q.PoolSpec) || !reflect.DeepEqual(p.FormerEndpoints, q.FormerEndpoints) ||
			!slices.Equal(p.PendingRoutes, q.PendingRoutes) || !reflect.DeepEqual(p.Shift, q.Shift) ||
			!reflect.DeepEqual(p.MovingOptions, q.MovingOptions) || p.IsInMaintenance() != q.IsInMaintenance() ||
			!reflect.DeepEqual(p.Rename, q.Rename) {
			return false
		}
	}
	return true
}

// hasHealthy reports whether a pool has a droplet that passes its health check.
func hasHealthy(st *State, pool string) bool {
	return slices.ContainsFunc(st.PoolDroplets(pool), func(d *Droplet) bool {
		return d.Phase == Serving && 2*st.CountDown(d) <= st.Nodes.Len()
	})
}
