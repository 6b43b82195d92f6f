// Package conflict finds settings that are valid one by one but cannot work together: within a pool, between pools, or with the
// ingress settings and the load balancers. It is separate from validation because stored records with a conflict must still load.
package conflict

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/inventory"
)

// Conflict is a setting that cannot work.
type Conflict struct {
	Pool  string // empty for the cluster's settings
	Field string // such as "backend.redirect_hosts"
	Value string
	// Message follows the value in a sentence. It names the consequence and the fix.
	Message string
	// IsFatal means that no configuration elsewhere can make the setting work, so a change that introduces it is rejected.
	IsFatal bool
	// IsDisruptive means that the change needs confirmation in a terminal.
	IsDisruptive bool
}

// Text returns the value and the message.
func (c Conflict) Text() string { return c.Value + " " + c.Message }

// Find returns the conflicts in the pools and settings of a state. It reads only Pools, Settings, Nodes and SiteCertificates.
func Find(st *inventory.State) []Conflict { return FindAfter(st, st) }

// FindAfter is Find for a state that is about to replace the current one, which the nodes' reports describe.
func FindAfter(current, st *inventory.State) []Conflict {
	f := &finder{st: st, otherPorts: otherPorts(current), siteNames: st.SiteNames(), cookies: map[string][]*inventory.Pool{}}
	if st.Settings != nil {
		f.ingress = st.Settings.Ingress
	}
	f.certificates = hostcert.New(st, time.Time{}) // expiry is no conflict of settings
	f.readNodes()
	f.checkSiteNames()
	f.checkAccessGaps()
	names := slices.Sorted(st.Pools.Keys())
	for _, name := range names {
		if p := st.Pools.Get(name); p.Backend.StickyCookie != "" {
			f.cookies[p.Backend.StickyCookie] = append(f.cookies[p.Backend.StickyCookie], p)
		}
	}
	for _, name := range names {
		p := st.Pools.Get(name)
		f.checkAccess(p)
		f.checkRedirects(p)
		f.checkHTTPSOnly(p)
		f.checkStickyCookie(p)
		f.checkGenerationCookie(p)
		f.checkTCP(p)
		f.checkSplit(p)
		f.checkBootDeadline(p)
		f.checkSurge(p)
		f.checkSchedules(p)
		f.checkMonitoring(p)
		f.checkRegistry(p)
		f.found = append(f.found, FindInContainer(&p.PoolSpec)...)
		f.checkPlaceholders(p)
		f.checkClientTimeouts(p)
		f.checkRequestsPerClient(p)
		f.checkHeaderReserve(p)
	}
	f.checkRules()
	f.checkRolloutChecks(names)
	f.checkRedirectLoops()
	f.checkMatcherCount(names)
	return f.found
}

// StateAfter returns what this package reads of a state after a change. Nil settings keep the stored ones.
func StateAfter(st *inventory.State, settings *inventory.Settings, pools []*inventory.Pool) *inventory.State {
	after := &inventory.State{
		Pools: st.Pools, Settings: cmp.Or(settings, st.Settings), Nodes: st.Nodes, Members: st.Members, SiteCertificates: st.SiteCertificates,
	}
	for _, p := range pools {
		after.Pools.Set(p.Name, p)
	}
	return after
}

type finder struct {
	st        *inventory.State
	ingress   inventory.Ingress
	siteNames []string
	cookies   map[string][]*inventory.Pool // by sticky cookie
	// httpPorts, apiPorts and otherPorts name a node that listens on each port.
	httpPorts, apiPorts, otherPorts map[string]string
	// hasUnknownCertificate says that a node serves a certificate whose names it does not report.
	hasCertificate, hasUnknownCertificate bool
	certificates                          *hostcert.Table

	found []Conflict
}

func (f *finder) warnf(pool, field string, value any, format string, args ...any) {
	f.found = append(f.found, Conflict{Pool: pool, Field: field, Value: fmt.Sprint(value), Message: fmt.Sprintf(format, args...)})
}

func (f *finder) rejectf(pool, field string, value any, format string, args ...any) {
	f.warnf(pool, field, value, format, args...)
	f.found[len(f.found)-1].IsFatal = true
}
