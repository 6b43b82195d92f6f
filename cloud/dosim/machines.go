package dosim

import (
	"cmp"
	"encoding/json"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Machines runs droplets as whole machines, in place of the simulator's own HTTP servers. Package machine has one. Its
// methods are called with the simulator's lock held, and do not wait.
type Machines interface {
	// HasImage reports whether droplets of an image are machines, by the image's slug.
	HasImage(slug string) bool
	// Apply brings about in the background what the account has now.
	Apply(wanted Wanted)
	// IsReached reports whether the machine of a droplet is as the last Apply wants it.
	IsReached(droplet int) bool
}

// Wanted is what an account has, as far as it concerns machines.
type Wanted struct {
	Machines []Machine
	// ReservedIPs are those that droplets hold, each with the address that its traffic goes to: a machine's anchor
	// address, or the private one of another droplet.
	ReservedIPs map[netip.Addr]netip.Addr
}

// Machine is a droplet that is to be a machine.
type Machine struct {
	ID       int
	Name     string // its hostname: the droplet's name when the disk was made
	Region   string
	Image    string // the slug
	UserData string
	Keys     []string // of root, as in authorized_keys
	// VendorDelay is how long the vendor's script takes.
	VendorDelay time.Duration

	Private, Public, Anchor netip.Addr // Public and Anchor are the zero Addr if it has no public address
	ReservedIP              netip.Addr // the zero Addr if it holds none

	// Disk and Boots grow when it is to get a new disk, and when it is to boot anew.
	Disk, Boots int
	Off         bool
	// Abrupt has it switched off without that its services are stopped before.
	Abrupt bool

	// Unrouted are the private addresses in VPCs that are neither its own nor peered with it.
	Unrouted []netip.Addr

	// IsFiltered reports whether the droplet has a firewall. Traffic that no rule allows is dropped then.
	IsFiltered        bool
	Inbound, Outbound []MachineRule
}

// MachineRule allows traffic from or to peers.
type MachineRule struct {
	Protocol            string // tcp, udp or icmp
	FirstPort, LastPort int    // 0 for all
	Peers               []netip.Prefix
}

// machineState is what a droplet that is a machine keeps of what was asked of it.
type machineState struct {
	hostname, image string
	keys            []string
	disk, boots     int
	off, abrupt     bool
}

// machinePoll is how often is looked whether a machine has booted or ended.
const machinePoll = 100 * time.Millisecond

// becomeMachine has a new droplet be a machine if its image is one of a machine's.
func (s *account) becomeMachine(d *droplet, keys []json.RawMessage) {
	if s.options.Machines == nil || d.Image.Slug == nil || !s.options.Machines.HasImage(*d.Image.Slug) {
		return
	}
	d.machine = &machineState{hostname: d.Name, image: *d.Image.Slug}
	for _, k := range keys {
		d.machine.keys = append(d.machine.keys, s.state.key(slugOrNumber(k)).PublicKey)
	}
}

// isReached reports whether a droplet has become what was asked of it. Those that are no machines have at once.
func (s *Sim) isReached(d *droplet) bool {
	return d == nil || d.machine == nil || s.options.Machines.IsReached(d.ID)
}

// actOnMachine begins a droplet action.
func (s *Sim) actOnMachine(d *droplet, a *action) {
	m := d.machine
	if m == nil {
		return
	}
	m.abrupt = a.Type == "power_off" || a.Type == "power_cycle"
	switch a.Type {
	case "power_off", "shutdown":
		m.off = true
	case "power_on":
		m.off = false
	case "reboot", "power_cycle":
		m.boots++
	case "rebuild", "restore":
		m.disk++
		m.off, m.hostname = false, d.Name
		if i := s.state.image(a.Image); i.Slug != nil && s.options.Machines.HasImage(*i.Slug) {
			m.image = *i.Slug
		}
	}
	s.applyMachines()
}

// applyMachines tells the machines what the account has; it is called with mu held after a change.
func (s *Sim) applyMachines() {
	if s.options.Machines == nil || s.closed {
		return
	}
	wanted := Wanted{ReservedIPs: map[netip.Addr]netip.Addr{}}
	held := map[int]netip.Addr{}
	for _, ip := range s.state.ReservedIPs {
		to := s.entry.holder(ip.IP)
		if d := s.state.droplet(to.droplet); d != nil {
			held[d.ID] = ip.IP
			wanted.ReservedIPs[ip.IP] = cmp.Or(d.anchor(), d.Private)
		}
	}
	for _, d := range s.state.Droplets {
		if m := d.machine; m != nil && (d.Status != statusNew || !d.Behaviour.NeverBoot) {
			w := Machine{
				ID: d.ID, Name: m.hostname, Region: d.Region, Image: m.image, UserData: encodeTwice(d.UserData), Keys: m.keys,
				Private: d.Private, Public: d.Public, Anchor: d.anchor(), ReservedIP: held[d.ID], Unrouted: s.state.unroutedFrom(d),
				Disk: m.disk, Boots: m.boots, Off: m.off, Abrupt: m.abrupt, VendorDelay: time.Duration(d.Behaviour.VendorDelay),
			}
			s.filter(d, &w)
			wanted.Machines = append(wanted.Machines, w)
		}
	}
	s.options.Machines.Apply(wanted)
}

// anchor is the address at which a machine gets the traffic of its reserved IP; the zero Addr for other droplets.
func (d *droplet) anchor() netip.Addr {
	if d.machine == nil || !d.Public.IsValid() {
		return netip.Addr{}
	}
	b := d.Private.As4()
	b[1]++
	return netip.AddrFrom4(b)
}

// filter gives a machine the rules of all firewalls that its droplet has.
func (s *account) filter(d *droplet, m *Machine) {
	for _, f := range s.state.Firewalls {
		if f = f.effective(); s.appliesTo(f, d) {
			m.IsFiltered = true
			m.Inbound = append(m.Inbound, s.machineRules(f.InboundRules)...)
			m.Outbound = append(m.Outbound, s.machineRules(f.OutboundRules)...)
		}
	}
}

// machineRules converts the allow rules of a firewall.
func (s *account) machineRules(rules []firewallRule) []MachineRule {
	var all []MachineRule
	for _, r := range rules {
		if r.Action == ruleDeny {
			continue
		}
		first, last, isRange := strings.Cut(r.Ports, "-")
		if !isRange {
			last = first
		}
		rule := MachineRule{Protocol: r.Protocol}
		rule.FirstPort, _ = strconv.Atoi(first) // "all" is 0
		rule.LastPort, _ = strconv.Atoi(last)
		rule.Peers = s.peerNetworks(r.peers())
		all = append(all, rule)
	}
	return all
}

func (s *account) peerNetworks(p *firewallPeers) []netip.Prefix {
	var all []netip.Prefix
	for _, text := range p.Addresses {
		if network := peerNetwork(text); network.Addr().Is4() {
			all = append(all, network)
		}
	}
	for _, d := range s.state.Droplets {
		if slices.Contains(p.DropletIDs, d.ID) || slices.ContainsFunc(p.Tags, func(t string) bool { return d.hasTag(s.state.canonicalTag(t)) }) {
			for _, a := range []netip.Addr{d.Private, d.Public, d.anchor()} {
				if a.IsValid() {
					all = append(all, netip.PrefixFrom(a, a.BitLen()))
				}
			}
		}
	}
	return all
}

// Addresses are all that a machine has, the private one first.
func (m Machine) Addresses() []netip.Addr {
	return slices.DeleteFunc([]netip.Addr{m.Private, m.Public, m.Anchor}, func(a netip.Addr) bool { return !a.IsValid() })
}

// encodeTwice returns user data as DigitalOcean's users report that it arrives: each byte is read as Latin-1, and encoded as UTF-8 again.
func encodeTwice(userData string) string {
	characters := make([]rune, len(userData))
	for i := range characters {
		characters[i] = rune(userData[i])
	}
	return string(characters)
}
