package dosim

import (
	"net/netip"
	"strconv"
	"time"
)

// reservedIPv4API serves reserved IPv4 addresses under one of the API's two names for them.
type reservedIPv4API struct {
	reservedAPI
	entry *entry
	name  string // reserved_ip or floating_ip
}

func (s reservedIPv4API) routes(api register) {
	path := "/v2/" + s.name + "s"
	item := path + "/{" + s.name + "}"
	api("GET", path, s.listReservedIPs)
	api("POST", path, s.createReservedIP)
	api("GET", item, withResource(s.reservedIP, s.getReservedIP))
	api("DELETE", item, withResource(s.reservedIP, s.deleteReservedIP))
	api("GET", item+"/actions", withResource(s.reservedIP, s.listReservedIPActions))
	api("POST", item+"/actions", withResource(s.reservedIP, s.actOnReservedIP))
	api("GET", item+"/actions/{action_id}", s.getReservedIPAction)
}

// reservedIP is an IPv4 address that the account holds. It is shared by both
// spellings of the API.
type reservedIP struct {
	IP      netip.Addr
	Region  string
	Droplet int // 0 when it is not assigned
	Action  int // the last one's id; 0 before there was one

	Project string `json:",omitempty"` // empty for the default project
}

type reservedIPBody struct {
	IP        string       `json:"ip"`
	Region    *region      `json:"region"`
	Droplet   *dropletBody `json:"droplet"`
	Locked    bool         `json:"locked"`
	ProjectID string       `json:"project_id"`
}

func (s reservedIPv4API) reservedIPBody(ip *reservedIP) reservedIPBody {
	b := reservedIPBody{
		IP: ip.IP.String(), Region: s.state.region(ip.Region), ProjectID: s.state.projectOf(ip), Locked: s.underWay(ip.Action, time.Now()),
	}
	if d := s.shownHolder(ip.IP, ip.Droplet); d != nil {
		b.Droplet = new(s.dropletBody(d))
	}
	return b
}

func (s reservedIPv4API) reservedIP(r *request) *reservedIP {
	for _, ip := range s.state.ReservedIPs {
		if ip.IP.String() == r.http.PathValue(s.name) {
			return ip
		}
	}
	return nil
}

func (s reservedIPv4API) listReservedIPs(r *request) answer {
	return pageOf(r, s.name+"s", s.state.ReservedIPs, s.reservedIPBody)
}

// createReservedIP reserves for a region, or for a droplet and assigns.
func (s reservedIPv4API) createReservedIP(r *request) answer {
	var body struct {
		Droplet int    `json:"droplet_id"`
		Region  string `json:"region"`
	}
	if err := r.decode(&body); err != nil {
		return undecodable(err)
	}
	if body.Droplet != 0 {
		d := s.state.droplet(body.Droplet)
		if d == nil || s.isLagging(r.now, varDroplet, d.ID) {
			return unprocessable("The droplet you specified could not be found.")
		}
		if d.Pending != 0 {
			return pendingEvent
		}
		if s.reservedIPOf(d.ID) != nil {
			return unprocessable("The Droplet already has a reserved IP assigned.")
		}
		body.Region = d.Region
	}
	if findRegion(body.Region) == nil {
		return unprocessable("The region you specified is invalid.")
	}
	if len(s.state.ReservedIPs) >= s.options.ReservedIPLimit {
		return unprocessable("You have reached your reserved IP limit.")
	}
	addr, err := nextReserved(s.prefix, &s.state.ReservedCursor, s.state.addressTaken)
	if err != nil {
		return refuse(500, "server_error", err.Error())
	}
	if err := s.entry.open(addr); err != nil {
		return refuse(500, "server_error", err.Error())
	}
	ip := &reservedIP{IP: addr, Region: body.Region, Droplet: body.Droplet}
	s.state.ReservedIPs = append(s.state.ReservedIPs, ip)
	s.startLag(r.now, varReservedIP, addr)
	s.startLag(r.now, varFloatingIP, addr)
	s.delayCreation(addr, r.now)
	links := map[string]any{"droplets": []actionLink{}, "actions": []actionLink{}}
	if body.Droplet != 0 {
		a := s.startReservedAction(r, "assign_ip", s.name, ip.Region, ip.IP)
		ip.Action = a.ID
		if a.Fails {
			ip.Droplet = 0
		} else {
			s.delayAssignment(ip.IP, 0, r.now)
			s.scheduleAssign(ip.IP, ip.Droplet, r.now)
		}
		links["droplets"] = []actionLink{{body.Droplet, "droplet", r.base() + "/v2/droplets/" + strconv.Itoa(body.Droplet)}}
		links["actions"] = []actionLink{{a.ID, "assign_ip", r.base() + "/v2/actions/" + strconv.Itoa(a.ID)}}
	}
	return accepted(map[string]any{s.name: s.reservedIPBody(ip), "links": links})
}

func (s reservedIPv4API) reservedIPOf(droplet int) *reservedIP {
	for _, ip := range s.state.ReservedIPs {
		if ip.Droplet == droplet {
			return ip
		}
	}
	return nil
}

func (s reservedIPv4API) getReservedIP(r *request, ip *reservedIP) answer {
	if s.isHidden(ip.IP, r.now) {
		return notFound
	}
	return ok(map[string]any{s.name: s.reservedIPBody(ip)})
}

func (s reservedIPv4API) deleteReservedIP(r *request, ip *reservedIP) answer {
	if s.underWay(ip.Action, r.now) {
		return unprocessable("The reserved IP already has a pending event.")
	}
	s.entry.shut(ip.IP)
	deleteFrom(&s.state.ReservedIPs, ip)
	return noContent
}
