package web

import (
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/ui/view"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// linkTargets has the page of each link. "POOL" in a path is the finding's pool.
var linkTargets = map[condition.Link]offer{
	condition.ToDroplets:     {"POOL#droplets", "Droplets"},
	condition.ToLogs:         {"POOL/logs", "Logs"},
	condition.ToErrors:       {"POOL/logs?status=5xx", "Failed requests"},
	condition.ToReleases:     {"POOL#releases", "Releases"},
	condition.ToSize:         {"POOL#size", "Size"},
	condition.ToJobs:         {"POOL#jobs", "Job output"},
	condition.ToRouting:      {"POOL#routing", "Routing"},
	condition.ToNodes:        {"balancers", "Load balancers"},
	condition.ToCertificates: {"balancers#certificates", "Certificates"},
	condition.ToAddresses:    {"balancers#addresses", "Addresses"},
}

func guideOf(f view.Finding) condition.Guide { return condition.Of(f.Type).Guide }

func familyOf(f view.Finding) condition.Family { return condition.Of(f.Type).Family }

// linksOf returns the pages that say more about a finding.
func (c cluster) linksOf(f view.Finding) (all []offer) {
	links := guideOf(f).Links
	if len(f.Log) > 0 {
		links = appendNew([]condition.Link{condition.ToLogs}, links...)
	}
	for _, to := range links {
		link := linkTargets[to]
		isLog := to == condition.ToLogs || to == condition.ToErrors
		needsPool := strings.HasPrefix(link.Path, "POOL")
		if (isLog && !c.mayReadLogs()) || (needsPool && !isPool(f.About)) || link.Path == c.Head.At {
			continue
		}
		if to == condition.ToErrors && c.pool(f.About).GetBackend().GetTcpPort() != 0 { // connections have no status
			link = linkTargets[condition.ToLogs]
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
	isPoolStopped := pool.GetPause() != nil || pool.GetCreateBackoff().GetStopTime() != nil
	isDue := map[condition.Action]bool{
		condition.Resume:        isPoolStopped || (f.About == "" && c.Status.GetPause() != nil),
		condition.ResumeRollout: pool.GetActiveRollout().GetPause() != nil,
		condition.Undrain:       true,
	}
	for _, id := range guideOf(f).Actions {
		if id == condition.Undo {
			all = append(all, c.lastGoodRollback(f.About, suspect)...)
			all = append(all, c.lastGoodRollback(f.About, advisedRollback(f.Condition))...)
		} else if isDue[id] {
			all = append(all, c.offers(f.About, string(id))...)
		}
	}
	if len(f.Condition.GetHeldDroplets()) > 0 && pool != nil {
		all = append(all, c.offers(f.About, "confirm")...)
	}
	return all
}

// advisedRollback returns the rollback that a condition's parameters name. Without them it has no target.
func advisedRollback(c *pb.Condition) *pb.Rollout {
	number := func(parameter string) int64 {
		n, _ := strconv.ParseInt(c.GetParameters()[parameter], 10, 64)
		return n
	}
	return &pb.Rollout{Generation: number(condition.ParameterGeneration), UndoGeneration: number(condition.ParameterRollbackTo)}
}
