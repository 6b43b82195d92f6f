package launch

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/etcdrepair"
	"github.com/doproxy/doproxy/internal/remote/cloudaccess"
	"github.com/doproxy/doproxy/internal/remote/etcdhost"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
)

const (
	defaultNodes = 3
	maxNodes     = 20
	maxVoters    = 5 // of the store
	apiPort      = 7475
	sshPort      = 22
)

// tagOf returns the tag of a cluster's load balancers.
func tagOf(cluster string) string { return provision.Tag(cluster) }

// firewallOf returns the name of their firewall.
func firewallOf(cluster string) string { return cluster + "-lb" }

// spec is what a launch is to come to.
type spec struct {
	name     string
	nodes    int                // 0 is as many as there were, and at least defaultNodes
	template inventory.Template // of the load balancers
	// ports are those at which clients come. adminFrom are the networks from which people come to SSH and the API; nil leaves them
	// as they are, and begins with all.
	ports     []int
	adminFrom []string
	// project is the value of --project.
	project string
	// reserves says that the cluster has an entry point of launch's own: a reserved IP.
	reserves bool
	// stored is the setting of a managed cluster, and nil for any other. flags are the fields that this run sets in it.
	stored *inventory.LoadBalancers
	flags  inventory.LoadBalancers
	// leaderShrinks says that the leader removes surplus load balancers once this run has repaired etcd.
	leaderShrinks bool

	shared  *config.Shared
	backup  *backup // nil unless a rebuild is to restore it
	token   string  // DigitalOcean's
	program *provision.Program
	// programSource is the load balancer from which the program is fetched if that is nil.
	programSource string

	correction correction
	// imports are the droplets of the script's inventory, in its order, if this run imports them.
	imports []cloud.Droplet

	hasEtcd  bool // launch installs an etcd member on each load balancer
	isNew    bool // the cluster did not exist when this run began
	rebuilds bool // see plan
	adopts   bool // a rebuild has droplets to adopt, and so keeps the uid

	allowsOAuth bool // an OAuth token may become the cluster's
}

// observed is what the account has.
type observed struct {
	tagged    []cloud.Droplet // with the cluster's tag
	firewalls []cloudaccess.Firewall
	reserved  []cloud.ReservedIP
	sizes     inventory.Sizes
	monthly   map[string]inventory.MicroDollars // the sizes' prices, as far as they are known
	tags      map[string]int                    // how many resources have each
}

// plan is what a launch does at DigitalOcean.
type plan struct {
	// keep are the load balancers that are there, create the names of new ones. Both are in the order of names.
	keep   []cloud.Droplet
	create []string
	// settings describes the changes to a managed cluster's load_balancers.
	settings string
	// twins are droplets that another has the name of: a create whose answer was lost took effect late. They were never used.
	twins []cloud.Droplet
	// strangers have the tag and another name. They are left alone.
	strangers []cloud.Droplet
	firewall  *cloudaccess.Firewall // to create or, with an ID, to change; nil if it is as it should be
	// addRules and removeRules turn the existing firewall into that one. otherAdmins are sources that rules of others admit to SSH or
	// the API although they are not in --admin-from.
	addRules, removeRules []cloudaccess.FirewallRule
	otherAdmins           []string
	// reserve says that a reserved IP is created. Otherwise address may be one that is left of an earlier cluster of this name.
	reserve bool
	address netip.Addr
	// recoverFrom are the surviving members of a store that has lost its quorum for good. isStoreUnchecked says that no load balancer was
	// reachable, which the change of the firewall may fix.
	recoverFrom []string
	// etcd is the first stage of the repair of a launched etcd.
	etcd etcdrepair.Plan
	// lost are the droplets that a recovery deletes first: powered off, or never set up.
	lost []cloud.Droplet
	// rebuilds says that all load balancers are lost, so the first new one begins a store and adopts the pools' droplets.
	rebuilds         bool
	isStoreUnchecked bool
	// before and after are what all load balancers cost an hour.
	before, after inventory.MicroDollars
	isPriced      bool
	// leastPooled and mostPooled bound what the pools of a new cluster cost an hour. They differ with variants, and zero is unknown.
	leastPooled, mostPooled inventory.MicroDollars
	monthly                 monthlyCost
	// sizes and monthlySizes have the hourly and the monthly prices for a correction.
	sizes, monthlySizes inventory.Sizes
}

// makePlan compares what is wanted with what is there.
func makePlan(w *spec, r *record, s *observed) (*plan, error) {
	if err := w.checkEtcd(); err != nil {
		return nil, err
	}
	p := &plan{isPriced: true, sizes: s.sizes, monthlySizes: inventory.Sizes{Prices: s.monthlyPrices()}}
	p.sortDroplets(w.name, r, s.tagged)
	nodes := w.nodes
	if nodes == 0 {
		nodes = max(defaultNodes, r.Nodes, len(p.keep))
	}
	if w.stored == nil && !w.leaderShrinks && nodes < len(p.keep) {
		return nil, refused(fmt.Sprintf("%s has %d load balancers, and launch cannot reduce that number", w.name, len(p.keep)),
			w.shrinkFix(p.keep[len(p.keep)-1].Name, nodes)...)
	}
	for n := 1; w.stored == nil && len(p.keep)+len(p.create) < nodes; n++ {
		name := provision.MachineName(w.name, n)
		if !slices.Contains(names(p.keep), name) {
			p.create = append(p.create, name)
		}
	}
	if err := p.planFirewall(w, r.AdminFrom, s.firewalls); err != nil {
		return nil, err
	}
	p.reserve = w.reserves && r.UID == "" && !r.ReservedIP.IsValid()
	for _, ip := range s.markedAddresses(w.name) {
		if p.reserve && ip.Droplet == 0 && ip.Region == w.template.Region {
			p.reserve, p.address = false, ip.Address
		}
	}
	for _, d := range p.keep {
		p.before += d.PriceHourly
	}
	price := s.sizes.Prices[w.template.Size]
	p.isPriced = price > 0 || len(p.create) == 0
	p.after = p.before + price*inventory.MicroDollars(len(p.create))
	if w.stored != nil {
		p.settings, p.isPriced, p.after = w.settingsChanges(), price > 0, price*inventory.MicroDollars(nodes)
	}
	if w.isNew {
		p.leastPooled, p.mostPooled = w.pricePools(s.sizes)
	}
	p.monthly = p.priceMonth(w, s, nodes)
	return p, nil
}

// shrinkFix says how to remove a load balancer, such as the named one, without losing the quorum.
func (w *spec) shrinkFix(name string, nodes int) []string {
	again := "then launch with --nodes " + strconv.Itoa(nodes)
	if !w.hasEtcd {
		return []string{"to remove one, run `doproxy leave` on it and delete its droplet; " + again}
	}
	return []string{
		"if you have just deleted a droplet, DigitalOcean may still list it: wait a moment, and run this command again",
		"otherwise remove one at a time, in this order, or etcd loses its quorum; for " + name + ", first run `doproxy node drain " + name + "`",
		"as root on another load balancer, remove its etcd member: `" + etcdhost.RemoveCommand(name) + "`",
		"if that succeeds, delete its droplet; " + again + ": see `doproxy help docs/etcd.md#remove-a-load-balancer`",
	}
}

// pricePools returns the range of the hourly cost of the pools' first droplets, or zeros if a price is unknown.
func (w *spec) pricePools(sizes inventory.Sizes) (least, most inventory.MicroDollars) {
	for _, pool := range w.shared.Pools {
		var costs []inventory.MicroDollars
		for _, v := range pool.Template.Resolve() {
			costs = append(costs, sizes.Prices[v.Size]*inventory.MicroDollars(pool.Desired))
		}
		if pool.Desired > 0 && slices.Min(costs) == 0 {
			return 0, 0
		}
		least, most = least+slices.Min(costs), most+slices.Max(costs)
	}
	return least, most
}

// sortDroplets tells the droplets with the cluster's tag apart.
func (p *plan) sortDroplets(cluster string, r *record, tagged []cloud.Droplet) {
	byName := map[string][]cloud.Droplet{}
	for _, d := range tagged {
		if d.Name = r.nodeName(d); !provision.IsMachine(cluster, d.Name) {
			p.strangers = append(p.strangers, d)
			continue
		}
		byName[d.Name] = append(byName[d.Name], d)
	}
	for name, all := range byName {
		// The one on record is in use. If none is, the first one is taken.
		slices.SortFunc(all, func(a, b cloud.Droplet) int {
			known := func(d cloud.Droplet) int {
				if m := r.Machines[name]; m != nil && m.Droplet == d.ID {
					return 0
				}
				return 1
			}
			return cmp.Or(cmp.Compare(known(a), known(b)), cmp.Compare(a.ID, b.ID))
		})
		p.keep, p.twins = append(p.keep, all[0]), append(p.twins, all[1:]...)
	}
	slices.SortFunc(p.keep, func(a, b cloud.Droplet) int {
		return cmp.Or(cmp.Compare(len(a.Name), len(b.Name)), cmp.Compare(a.Name, b.Name))
	})
}

// changesAccount says whether the plan has something that costs money, opens a port or may lose data.
func (p *plan) changesAccount() bool {
	return len(p.create) > 0 || len(p.twins) > 0 || p.firewall != nil || p.reserve || len(p.recoverFrom) > 0 || p.settings != ""
}

// nodeName returns the name under which a droplet is recorded, or its own. Renaming a droplet does not rename its node.
func (r *record) nodeName(d cloud.Droplet) string {
	for name, m := range r.Machines {
		if m.Droplet == d.ID {
			return name
		}
	}
	return d.Name
}
