package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

const (
	memberPool, memberTag = "legacy", "legacy-app"
	// callsForMembers are the calls per minute that list the tag and confirm a removal.
	callsForMembers = 6
)

// members models a pool of the operator's own servers. w.mu guards the fields.
type members struct {
	w       *world
	servers []dosim.DropletView
	// drained is since when `doproxy drain` has promised that a server gets no requests, by name.
	drained map[string]time.Time
	// hasServed has the nodes that have sent requests to a member, and disturbed is when a fault last affected each.
	hasServed map[*agenttest.Node]bool
	disturbed map[*agenttest.Node]time.Time
}

func startMembers(w *world, _ *rand.Rand) hooks {
	m := &members{w: w, drained: map[string]time.Time{}, hasServed: map[*agenttest.Node]bool{}, disturbed: map[*agenttest.Node]time.Time{}}
	return hooks{
		setup:  m.create,
		events: 4, kinds: []kind{{3, m.drain}, {2, m.retag}},
		onCall: m.checkCall, check: m.check, converge: m.chooseFinal, verify: m.verify,
	}
}

func (m *members) create() {
	w := m.w
	for i := range 3 {
		server := w.CreateServer(fmt.Sprint("app-", i+1), memberTag)
		w.locked(func() { m.servers = append(m.servers, server) })
	}
	w.isRequesting.Store(true)
	defer w.isRequesting.Store(false)
	w.Doproxy("apply", "-f", w.file(fmt.Sprintf(
		"{name: %s, members: {tag: %s}, backend: {port: 8080, health_path: /health, paths: [/legacy]}}", memberPool, memberTag)))
}

func (m *members) drain(w *world) (string, func()) {
	name, d := m.servers[w.random.IntN(len(m.servers))].Name, w.span()
	return fmt.Sprintf("drain %s for %s", name, d), func() {
		if _, warnings, exit := w.Try("drain", name, "--timeout", "20s"); exit == cli.ExitOK && !strings.Contains(warnings, "warning") {
			w.locked(func() { m.drained[name] = time.Now() })
		}
		w.endAfter(d, "undrain "+name, func() {
			w.locked(func() { delete(m.drained, name) })
			w.try("undrain", name, "--no-wait")
		})
	}
}

func (m *members) retag(w *world) (string, func()) {
	server, isTagged := m.servers[w.random.IntN(len(m.servers))], w.random.IntN(3) == 0
	return fmt.Sprintf("the operator sets the tag of %s to %t", server.Name, isTagged), func() { m.setTag(server, isTagged) }
}

// setTag adds or removes a server's tag. The call may get a fault.
func (m *members) setTag(server dosim.DropletView, isTagged bool) {
	ctx, cancel := context.WithTimeout(m.w.Context(), checkTime)
	defer cancel()
	m.w.locked(func() { delete(m.drained, server.Name) }) // a server that joins again is a new member
	resources := dropletResource(server.ID)
	if isTagged {
		_, _ = m.w.API.Tags.TagResources(ctx, memberTag, &godo.TagResourcesRequest{Resources: resources})
	} else {
		_, _ = m.w.API.Tags.UntagResources(ctx, memberTag, &godo.UntagResourcesRequest{Resources: resources})
	}
}

func (m *members) checkCall(n *agenttest.Node, r *http.Request) {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	isNamed := func(d dosim.DropletView) bool {
		return strings.HasPrefix(r.URL.Path, fmt.Sprint("/v2/droplets/", d.ID))
	}
	if r.Method != http.MethodGet && (strings.Contains(r.URL.RequestURI(), memberTag) || slices.ContainsFunc(m.servers, isNamed)) {
		m.w.failf("%s sends %s %s, which is the operator's", n.Name, r.Method, r.URL.RequestURI())
	}
}

// check verifies that drained servers get no requests, and that no drain, tag change or wrong list empties the pool.
func (m *members) check(*inventory.State) {
	w, now := m.w, time.Now()
	w.allowCalls(callsForMembers, checkLife)
	for _, n := range w.CurrentNodes() {
		serving := n.HAProxy.Servers(memberPool)
		if n == w.outage.node || now.Sub(w.restored) < rereadTime { // a snapshot may have only members that need a first health check
			m.disturbed[n] = now
		}
		if m.hasServed[n] && len(serving) == 0 && now.Sub(m.disturbed[n]) > checkTime {
			w.failf("%s has no server for pool %s, although all its members are healthy", n.Name, memberPool)
		}
		m.hasServed[n] = m.hasServed[n] || len(serving) > 0
		for _, name := range serving {
			// An older copy of the store does not have the drain.
			if since := m.drained[name]; since.After(w.restored) && since.After(w.allLost) && now.After(w.away.end(n)) {
				w.failf("%s sends requests to %s, which is drained", n.Name, name)
			}
		}
	}
}

// chooseFinal makes the first two servers the pool's members.
func (m *members) chooseFinal() {
	for i, server := range m.servers {
		m.setTag(server, i < 2)
		m.w.try("undrain", server.Name, "--no-wait")
	}
}

func (m *members) verify() {
	w, want := m.w, []string{m.servers[0].Name, m.servers[1].Name}
	for _, n := range w.CurrentNodes() {
		if got := n.HAProxy.Servers(memberPool); !slices.Equal(got, want) {
			w.failf("%s sends the requests of pool %s to %q, but %q have its tag", n.Name, memberPool, got, want)
		}
	}
	for _, server := range m.servers {
		d, err := w.Cloud.Droplet(w.Context(), server.ID)
		if err != nil || d.Name != server.Name || slices.ContainsFunc(d.Tags, func(tag string) bool { return tag != memberTag }) {
			w.failf("%s is the operator's, and is now %q with the tags %q (%v)", server.Name, d.Name, d.Tags, err)
		}
	}
}
