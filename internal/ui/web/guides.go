package web

import (
	"slices"
	"strings"

	"github.com/doproxy/doproxy/certificates"
	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/fleet/autoscaler"
	"github.com/doproxy/doproxy/ingress"
	releases "github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/running"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/node"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// family is a set of conditions that have one cause if they are about the same subject.
type family string

const (
	application family = "application" // a pool's application fails
	creation    family = "creation"    // a pool gets no new droplets
	deployment  family = "deployment"  // a pool's rollout has stopped
	machine     family = "machine"     // a load balancer is out of service
	certificate family = "certificate" // a host has no valid certificate
	suspension  family = "suspension"  // changes are paused
)

// dropletDetail is the type of the findings that a pool's page derives from its droplets.
const dropletDetail = "droplet"

// guide says how the web UI presents some types of conditions.
type guide struct {
	types  []string // or prefixes of types, such as "limit"
	family family
	links  []offer  // "POOL" in a path is the finding's pool
	offers []string // keys of actions
	// replacesFix is set if the links and buttons cover the condition's fix. Other fixes need a file, a shell or DigitalOcean.
	replacesFix bool
}

var (
	toDroplets  = offer{"POOL#droplets", "Droplets"}
	toLogs      = offer{"POOL/logs", "Logs"}
	toErrors    = offer{"POOL/logs?status=5xx", "Failed requests"}
	toReleases  = offer{"POOL#releases", "Releases"}
	toSize      = offer{"POOL#size", "Size"}
	toJobs      = offer{"POOL#jobs", "Job output"}
	toRouting   = offer{"POOL#routing", "Routing"}
	toNodes     = offer{"balancers", "Load balancers"}
	toHTTPS     = offer{"balancers#certificates", "Certificates"}
	toAddresses = offer{"balancers#addresses", "Addresses"}
)

// guides are searched in order.
var guides = []guide{
	{types: of(inventory.EventPoolDown, inventory.EventPoolDegraded, fleet.EventHealingHeld, fleet.EventHealing, fleet.EventHealingRepeated,
		fleet.EventMemberUnhealthy, releases.EventCrashLoop),
		family: application, links: []offer{toLogs, toDroplets}, offers: []string{"undo"}, replacesFix: true},
	{types: of(inventory.EventPoolErrors, inventory.EventPoolRecoveryUnknown, autoscaler.EventFailing, fleet.EventEjected,
		fleet.EventOutliersLeft),
		family: application, links: []offer{toErrors, toDroplets}, offers: []string{"undo"}, replacesFix: true},
	{types: of(fleet.EventCheckFailing), family: application, links: []offer{toLogs, toDroplets}, offers: []string{"undo"}},
	{types: of(releases.EventOutOfMemory, releases.EventOutage, releases.EventFrequentExits, releases.EventKilled),
		family: application, links: []offer{toLogs}},
	{types: of(fleet.EventDropletUnhealthy, fleet.EventDropletOff), family: application, links: []offer{toDroplets}},

	{types: of(fleet.EventPoolStopped, inventory.EventPoolBackoff), family: creation, links: []offer{toDroplets}, offers: []string{"resume"}},
	{types: of(inventory.EventPoolEmpty), family: creation, links: []offer{toSize}, replacesFix: true},
	{types: of(fleet.EventLimitLeavePercent), links: []offer{toSize}},
	{types: of("limit", "variant", "template", autoscaler.EventLimited), family: creation, links: []offer{toSize}},

	{types: of(releases.EventReverted), links: []offer{toReleases}, replacesFix: true},
	{types: of(releases.EventFailed, releases.EventUnknown), family: deployment, links: []offer{toReleases}, offers: []string{"undo"}},
	{types: of("release", releases.EventReplacementsStopped, running.EventDiverged, running.EventUnverified), links: []offer{toReleases}},
	{types: of("rollout"), family: deployment, links: []offer{toLogs, toReleases}, offers: []string{"resume-rollout", "undo"},
		replacesFix: true},

	{types: of(inventory.EventClusterPaused, fleet.EventPaused, inventory.EventPoolPaused, ingress.EventDNSWaiting, ingress.EventDiffers),
		family: suspension, offers: []string{"resume"}, replacesFix: true},
	{types: of(node.EventServersHeld), replacesFix: true}, // see remediesOf
	{types: of(inventory.EventNodeDrained), family: machine, offers: []string{"undrain"}, replacesFix: true},
	{types: of(fleet.EventNodeSilent, inventory.EventNodeBehind, inventory.EventHAProxyDown, node.EventHAProxyRefused, fleet.EventDrainWaiting,
		autoscaler.EventMissingSample), family: machine, links: []offer{toNodes}},
	{types: of(certificates.EventSelfSigned), family: certificate, links: []offer{toHTTPS}, replacesFix: true},
	{types: of("https"), family: certificate, links: []offer{toHTTPS}},

	{types: of("job"), links: []offer{toJobs}},
	{types: of("autoscaler", inventory.EventPoolRestored), links: []offer{toSize}},
	{types: of("backend", "route", "traffic", inventory.EventCheckRedirected, inventory.EventPoolMaintenance), links: []offer{toRouting}},
	{types: of("droplet", "member"), links: []offer{toDroplets}},
	{types: of("ingress", "dns"), links: []offer{toAddresses}},
	{types: of("node", "haproxy", "load_balancer", "certificate", "cluster", "store"), links: []offer{toNodes}},
}

func of(types ...inventory.EventType) (names []string) {
	for _, t := range types {
		names = append(names, string(t))
	}
	return names
}

// guideOf returns the guide of a finding. That of an unknown type is empty.
func guideOf(f view.Finding) guide {
	i := slices.IndexFunc(guides, func(g guide) bool { return inventory.EventType(f.Type).IsAmong(g.types) })
	if i < 0 {
		return guide{}
	}
	return guides[i]
}

// linksOf returns the pages that say more about a finding.
func (c cluster) linksOf(f view.Finding) (all []offer) {
	for _, link := range guideOf(f).links {
		isLog := link == toLogs || link == toErrors
		needsPool := strings.HasPrefix(link.Path, "POOL")
		if (isLog && !c.mayReadLogs()) || (needsPool && !isPool(f.About)) || link.Path == c.Head.At {
			continue
		}
		if link == toErrors && c.pool(f.About).GetBackend().GetTcpPort() != 0 { // connections have no status
			link = toLogs
		}
		all = append(all, offer{strings.Replace(link.Path, "POOL", f.About, 1), link.Label})
	}
	return all
}

// eventsLink returns the events of a finding's subject.
func eventsLink(f view.Finding) offer {
	switch {
	case f.About == "":
		return offer{"events", "Events"}
	case isPool(f.About):
		return offer{"events?pool=" + view.ID(f.About), "Events"}
	}
	return offer{"events?node=" + view.ID(f.About), "Events"}
}

func isPool(name string) bool { return strings.HasPrefix(name, "pools/") }

// remediesOf returns the buttons for a finding that apply now, and that the caller may use. suspect is a rollout to undo, or nil.
func (c cluster) remediesOf(f view.Finding, suspect *pb.Rollout) (all []offer) {
	pool := c.pool(f.About)
	isDue := map[string]bool{
		"resume":         pool.GetPause() != nil || pool.GetCreateBackoff().GetStopTime() != nil || (f.About == "" && c.Status.GetPause() != nil),
		"resume-rollout": pool.GetActiveRollout().GetPause() != nil,
		"undrain":        true,
	}
	for _, id := range guideOf(f).offers {
		if id == "undo" {
			all = append(all, c.lastGoodRollback(f.About, suspect)...)
		} else if isDue[id] {
			all = append(all, c.offers(f.About, id)...)
		}
	}
	if len(f.Condition.GetHeldDroplets()) > 0 && pool != nil {
		all = append(all, c.offers(f.About, "confirm")...)
	}
	return all
}
