package inventory

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"
)

// LoadBalancers are the settings by which the leader creates and replaces the cluster's own nodes.
type LoadBalancers struct {
	Count        int      `json:"count,omitempty" none:"not set" min:"1" max:"20"`
	Region       string   `json:"region,omitempty" none:"as existing nodes" check:"slug" like:"nyc3"`
	Size         string   `json:"size,omitempty" none:"as existing nodes" check:"slug" like:"s-1vcpu-1gb"`
	Image        string   `json:"image,omitempty" none:"as existing nodes" check:"image"`
	SSHKeys      []string `json:"ssh_keys,omitempty" none:"defaults.ssh_keys" check:"ssh_key"`
	ReplaceAfter Duration `json:"replace_after,omitempty" default:"5m" min:"10s" max:"720h"`
	DrainTimeout Duration `json:"drain_timeout,omitempty" default:"5m" min:"1s" max:"24h"`
	Disabled     bool     `json:"disabled,omitempty"`
}

// IsEnabled reports whether the leader manages the load balancers. l may be nil.
func (l *LoadBalancers) IsEnabled() bool { return l != nil && l.Count > 0 && !l.Disabled }

// Or returns the settings with the stored value in each omitted field except Disabled, so that an omission never replaces or removes a
// node. Both may be nil.
func (l *LoadBalancers) Or(stored *LoadBalancers) *LoadBalancers {
	if l == nil || stored == nil {
		return cmp.Or(l, stored)
	}
	next := *l
	next.Count, next.Region = cmp.Or(l.Count, stored.Count), cmp.Or(l.Region, stored.Region)
	next.Size, next.Image = cmp.Or(l.Size, stored.Size), cmp.Or(l.Image, stored.Image)
	next.ReplaceAfter, next.DrainTimeout = cmp.Or(l.ReplaceAfter, stored.ReplaceAfter), cmp.Or(l.DrainTimeout, stored.DrainTimeout)
	if len(l.SSHKeys) == 0 {
		next.SSHKeys = stored.SSHKeys
	}
	return &next
}

// Matches reports whether a machine has the configured size and image.
func (l *LoadBalancers) Matches(m Machine) bool {
	return cmp.Or(l.Size, m.Size) == m.Size && cmp.Or(l.Image, m.Image) == m.Image
}

// Machines is the leader's record of the load balancers' droplets.
type Machines struct {
	// Cluster is the name in the droplets' tag and hostnames. LastOrdinal is the highest number that a hostname has had.
	Cluster     string             `json:"cluster"`
	LastOrdinal int                `json:"last_ordinal,omitempty"`
	ByName      map[string]Machine `json:"by_name,omitempty"`
	// Unconfirmed are the names of recent creates that got no response and no droplet. A droplet that appears later is deleted.
	Unconfirmed []string `json:"unconfirmed,omitempty"`
	// Creates are the times of the creates in the last hour.
	Creates []time.Time    `json:"creates,omitempty"`
	Backoff MachineBackoff `json:"backoff,omitzero"`

	Mod Revision `json:"-"`

	unknown unknown
}

// MachineBackoff delays the next create after consecutive failures.
type MachineBackoff struct {
	Failures int       `json:"failures"`
	Until    time.Time `json:"until"`
	Error    string    `json:"error"`
	// IsRepair says that the attempts were to replace a lost machine.
	IsRepair bool `json:"repair,omitempty"`
	// Settings is the revision of the settings that failed. A change ends the backoff.
	Settings Revision `json:"settings"`
}

// Machine is the droplet of one load balancer.
type Machine struct {
	Name    string       `json:"name"`
	Phase   MachinePhase `json:"phase"`
	Since   time.Time    `json:"since"` // in this phase
	Droplet int64        `json:"droplet,omitempty"`
	// Size and Image are as requested. DigitalOcean stops reporting an image's slug once it has a newer build.
	Size  string `json:"size"`
	Image string `json:"image"`
	// Reason says why the machine is being added or removed.
	Reason string `json:"reason,omitempty"`
	// HostKey is the public SSH host key. It is empty for a machine that the leader did not create.
	HostKey string `json:"host_key,omitempty"`
	// Bootstrap has the sealed keys for the first login, until the machine no longer accepts them.
	Bootstrap []byte `json:"bootstrap,omitempty"`
}

// MachinePhase is a stage in the life of a Machine.
type MachinePhase string

// The phases of a machine, in order.
const (
	MachineRequested  MachinePhase = "requested"  // the create may have been sent
	MachineBooting    MachinePhase = "booting"    // the droplet exists
	MachineInstalling MachinePhase = "installing" // its permanent host key is known
	MachineJoining    MachinePhase = "joining"    // its agent reports
	MachineActive     MachinePhase = "active"     // it has been serving, and is a member of the store
	MachineDraining   MachinePhase = "draining"   // its clients move to other nodes
	MachineDeleting   MachinePhase = "deleting"   // it leaves the store, and its droplet is deleted
)

// All returns the machines, with lb-9 before lb-10. r may be nil.
func (r *Machines) All() []Machine {
	if r == nil {
		return nil
	}
	return slices.SortedFunc(maps.Values(r.ByName), func(a, b Machine) int {
		return cmp.Or(cmp.Compare(len(a.Name), len(b.Name)), cmp.Compare(a.Name, b.Name))
	})
}

// Changing returns the name of the machine that is being added or removed, or "". r may be nil.
func (r *Machines) Changing() string {
	for _, m := range r.All() {
		if m.Phase != MachineActive {
			return m.Name
		}
	}
	return ""
}

func (*Machines) place() (folder, name string)    { return machinesKey, "" }
func (r *Machines) header() (*Revision, *unknown) { return &r.Mod, &r.unknown }
func (r *Machines) check() error {
	for name, m := range r.ByName {
		if m.Name != name || ValidHostname(name) != nil {
			return fmt.Errorf("machine %q has the name %q", name, m.Name)
		}
	}
	return nil
}

// RestartGuard returns the guard that fails once a rolling restart is requested or advances.
func (s *State) RestartGuard(keys Keys) Guard {
	return Guard{Key: keys.prefix + restartKey, Mod: cmp.Or(s.Restart, &RollingRestart{}).Mod}
}
