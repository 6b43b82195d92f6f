package dosim

import (
	"net/netip"
	"time"
)

// reservedAPI is what the reserved IPs of both families share.
type reservedAPI struct {
	*account
	scheduler
}

type reservedActionBody struct {
	Type    string `json:"type"`
	Droplet int    `json:"droplet_id"`
}

// actOnReservedIP assigns and unassigns. The assignment holds at once; the
// action is completed later, and reads show it later still.
func (s reservedIPv4API) actOnReservedIP(r *request, ip *reservedIP) answer {
	var body reservedActionBody
	if err := r.decode(&body); err != nil {
		return undecodable(err)
	}
	if s.underWay(ip.Action, r.now) {
		return unprocessable("The reserved IP already has a pending event.")
	}
	switch body.Type {
	case "assign":
		if refused, bad := s.checkAssign(body.Droplet, ip.Region); bad {
			return refused
		}
		if other := s.reservedIPOf(body.Droplet); other != nil && other != ip {
			return unprocessable("The Droplet already has a reserved IP assigned.")
		}
	case "unassign":
		if ip.Droplet == 0 {
			return unprocessable("The reserved IP is not assigned.")
		}
		body.Droplet = 0
	default:
		return unprocessable("The type of action is invalid.")
	}
	a := s.startReservedAction(r, body.Type+"_ip", s.name, ip.Region, ip.IP)
	ip.Action = a.ID
	if !a.Fails {
		s.delayAssignment(ip.IP, ip.Droplet, r.now)
		ip.Droplet = body.Droplet
		s.scheduleAssign(ip.IP, ip.Droplet, r.now)
	}
	return created(map[string]any{"action": a.body()})
}

func (s reservedAPI) checkAssign(droplet int, region string) (answer, bool) {
	d := s.state.droplet(droplet)
	switch {
	case d == nil:
		return unprocessable("The droplet you specified could not be found."), true
	case d.Region != region:
		return unprocessable("The Droplet and the reserved IP must be in the same region."), true
	case d.Pending != 0 || !d.GoneAt.IsZero():
		return pendingEvent, true
	}
	return answer{}, false
}

// startReservedAction begins an action on a reserved IP. Those carry the address
// as their name: it has no numeric id.
func (s reservedAPI) startReservedAction(r *request, kind, resourceType, region string, address netip.Addr) *action {
	a := s.beginAction(r, kind, resourceType, 0, region)
	a.Name = address.String()
	s.scheduleCompletion(a)
	return a
}

// underWay reports whether an action on a reserved IP is in progress.
func (s reservedAPI) underWay(id int, now time.Time) bool {
	a := s.state.action(id)
	return a != nil && a.Status == actionInProgress && now.Before(a.DoneAt)
}

func (s reservedIPv4API) listReservedIPActions(r *request, ip *reservedIP) answer {
	return s.pageOfActions(r, func(a *action) bool { return a.Resource == 0 && a.Name == ip.IP.String() })
}

func (s reservedIPv4API) getReservedIPAction(r *request) answer {
	ip, a := s.reservedIP(r), s.state.action(r.id("action_id"))
	if ip == nil || a == nil || a.Resource != 0 || a.Name != ip.IP.String() {
		return notFound
	}
	return ok(map[string]any{"action": a.body()})
}
