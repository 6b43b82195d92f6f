package launch

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/cli"
)

// showPlan shows what is to be made, and what it costs.
func (pl *planner) showPlan(p *plan) {
	t, rows := &pl.template, [][]string{}
	if len(p.recoverFrom) > 0 {
		rows = append(rows, []string{"recovery", "recover the store from " + strings.Join(p.recoverFrom, " or ") +
			": most of its members are lost, and so are changes that only they had"})
	}
	if p.rebuilds {
		rows = append(rows, []string{"recovery", "initialize a new store and adopt the pools' droplets: all load balancers are lost"})
	}
	if pl.backup != nil {
		rows = append(rows, []string{"backup", fmt.Sprintf("restore %s from %q (cluster uid %s), including its pool sizes",
			pl.backup.path, pl.backup.Time, pl.backup.UID)})
	}
	for _, d := range p.lost {
		why := "it never joined the cluster"
		if isOff(d) {
			why = "it is powered off, and must not return with the old store"
		}
		rows = append(rows, []string{"delete", d.Name + " and its disk: " + why})
	}
	if n := len(p.create); n > 0 {
		rows = append(rows, []string{counted(n, "droplet"), fmt.Sprintf("%s (%s, %s)", strings.Join(p.create, ", "), t.Size, t.Image)})
	}
	rows = append(rows, pl.storeRows(p)...)
	if p.settings != "" {
		rows = append(rows, []string{"settings", p.settings})
	}
	if n := pl.nodes - len(p.keep); pl.stored != nil && n > 0 {
		rows = append(rows, []string{counted(n, "droplet"), fmt.Sprintf("by the cluster's leader (%s, %s)", t.Size, t.Image)})
	}
	if p.firewall != nil {
		rows = append(rows, []string{"firewall", firewallText(p)})
	}
	if pl.isNew && len(pl.shared.Pools) > 0 && *pl.firewallSettings().Managed {
		rows = append(rows, []string{"pool firewalls", poolFirewallsText(pl)})
	}
	rows = append(rows, pl.importRows()...)
	if pl.project != "" {
		rows = append(rows, []string{"project", pl.project + " (existing)"})
	}
	if p.address.IsValid() {
		rows = append(rows, []string{"reserved IP", p.address.String() + ", left over from an earlier cluster with this name"})
	}
	if p.reserve {
		rows = append(rows, []string{"reserved IP", "one, free while assigned to a load balancer"})
	}
	for _, d := range p.twins {
		rows = append(rows, []string{"delete", fmt.Sprintf("droplet %d, an unused duplicate of %s", d.ID, d.Name)})
	}
	if len(p.keep) > 0 {
		pl.console.Printf("%s has %s: %s.\n", pl.cluster, counted(len(p.keep), "load balancer"), strings.Join(names(p.keep), ", "))
	}
	if p.firewall != nil && pl.adminFrom != nil {
		pl.console.Warnf("--admin-from must include this machine's public address, or you lose SSH and API access until you run launch " +
			"with a network that does")
	}
	if len(p.otherAdmins) > 0 {
		pl.console.Warnf("firewall rules that launch did not create still admit %s to SSH or the API", strings.Join(p.otherAdmins, ", "))
	}
	if len(rows) == 0 {
		if len(pl.correction.changes) == 0 {
			pl.console.Printf("Nothing to create.\n")
		}
		return
	}
	pl.console.Printf("To be created in %s:\n", t.Region)
	pl.console.Table(nil, rows)
	switch {
	case !p.isPriced:
		pl.console.Printf("The price of %s is not known.\n", t.Size)
	case p.before > 0 && p.after != p.before:
		pl.console.Printf("The load balancers cost %s (previously %s).\n",
			cli.Cost(p.after, p.monthly.after), cli.Cost(p.before, p.monthly.before))
	case p.after != p.before:
		pl.console.Printf("The load balancers cost %s.\n", cli.Cost(p.after, p.monthly.after))
	}
	if n := pl.wantedDroplets(); n > 0 && pl.folder.read().UID == "" {
		total := cli.Cost(p.after+p.mostPooled, p.monthly.after+p.monthly.mostPooled)
		if !p.isPriced || p.mostPooled == 0 {
			total = "not known"
		} else if p.leastPooled < p.mostPooled {
			total = "up to " + total
		}
		pl.console.Printf("With %s in the file's pools, the total is %s.\n", counted(n, "droplet"), total)
	}
	for _, d := range p.strangers {
		pl.console.Warnf("droplet %s has the tag %s but was not created by launch: ignoring it", d.Name, tagOf(pl.cluster))
	}
	if n := cmp.Or(pl.nodes, len(p.keep)+len(p.create)); n%2 == 0 {
		pl.console.Warnf("%d load balancers tolerate the loss of only %d: use 3 or 5", n, (n-1)/2)
	}
}

// firewallText describes the firewall as the plan leaves it.
func firewallText(p *plan) string {
	verb := "new"
	if p.firewall.ID != "" {
		verb = "changed"
	}
	var open []string
	for _, r := range p.firewall.Rules {
		if r.Deny || len(r.From) == 0 || r.Protocol != "tcp" {
			continue
		}
		from := " from " + strings.Join(r.From, ", ")
		if isSameNetworks(r.From, anywhere) {
			from = ""
		}
		open = append(open, r.Ports+from)
	}
	return fmt.Sprintf("%s, %s; open: TCP %s; all ports between load balancers", p.firewall.Name, verb, strings.Join(open, ", "))
}

// wantedDroplets is how many droplets the pools of the file begin with.
func (w *spec) wantedDroplets() (n int) {
	for i := range w.shared.Pools {
		n += w.shared.Pools[i].Desired
	}
	return n
}

func names(droplets []cloud.Droplet) []string {
	all := make([]string, len(droplets))
	for i := range droplets {
		all[i] = droplets[i].Name
	}
	return all
}

func counted(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return strconv.Itoa(n) + " " + noun + "s"
}

// planOutcome is a dry run in the form of -o json.
type planOutcome struct {
	DryRun     bool     `json:"dry_run"`
	Name       string   `json:"name"`
	Store      string   `json:"store"`
	Region     string   `json:"region"`
	Size       string   `json:"size"`
	Image      string   `json:"image"`
	Keep       []string `json:"keep"`
	Create     []string `json:"create"`
	Delete     []string `json:"delete,omitempty"`
	Settings   string   `json:"settings_changes,omitempty"`
	Firewall   bool     `json:"changes_firewall"`
	ReservedIP bool     `json:"reserves_ip"`
	Recovers   bool     `json:"recovers_store"`
	Before     int64    `json:"cost_hourly_before_micros"`
	After      int64    `json:"cost_hourly_after_micros"`
	Pools      int64    `json:"pools_cost_hourly_micros,omitempty"`
	// Corrected are the pools of an unfinished launch that the file changes. Pools is then their price.
	Corrected []string `json:"corrected_pools,omitempty"`
	Import    []int64  `json:"import,omitempty"`
}

func (w *spec) planJSON(p *plan) planOutcome {
	t := &w.template
	_, corrected := w.correction.price(p.sizes)
	return planOutcome{
		DryRun: true, Name: w.name, Store: w.store(), Region: t.Region, Size: t.Size, Image: t.Image, Settings: p.settings,
		Keep: names(p.keep), Create: append([]string{}, p.create...), Firewall: p.firewall != nil, ReservedIP: p.reserve,
		Recovers: len(p.recoverFrom) > 0 || p.rebuilds, Before: int64(p.before), After: int64(p.after), Delete: names(p.lost),
		Pools: int64(cmp.Or(p.mostPooled, corrected)), Corrected: w.correction.poolNames(), Import: w.importIDs(),
	}
}

// showOutcome ends with the address to open.
func (l *launcher) showOutcome(out *outcome) {
	l.console.Printf("%s is up, with %s in %s.\n\n", out.Name, counted(len(out.Nodes), "load balancer"), l.template.Region)
	l.showSites(out)
	if len(out.siteWarnings) > 0 && len(out.Failing) == 0 { // otherwise the error follows
		l.console.Printf("Not every site works yet: see the warnings above.\n")
	}
	l.showRecords(out)
	l.showRemainingSteps(out)
	switch {
	case l.rebuilds && l.backup == nil:
		l.console.Printf("It has adopted the droplets, but not their pools' settings or certificates. Restore them now:\n"+
			"  doproxy --context %s restore -f backup.yml\n", out.Context)
	case len(out.Unrecovered) > 0:
		l.console.Printf("The recovery is incomplete. These pools do not serve, or only in part: %s. Apply their current files:\n"+
			"  doproxy --context %s apply -f FILE\n", strings.Join(out.Unrecovered, ", "), out.Context)
	case len(l.shared.Pools) == 0 && !l.wait.hasPools:
		l.console.Printf("It has no pools yet, so it responds with 503. Create one:\n  doproxy --context %s apply -f pools.yml\n", out.Context)
	}
	l.console.Printf("Check its status:\n  doproxy --context %s status\n", out.Context)
	l.console.Printf("Log in:\n  doproxy --context %s ssh %s\n", out.Context, out.Nodes[0].Name)
}

func poolFirewallsText(pl *planner) string {
	parts := []string{"only the load balancers can reach a pool's droplets, unless the pool allows others"}
	for _, pool := range pl.shared.Pools {
		if port := pool.Backend.TCPPort; port != 0 {
			parts = append(parts, fmt.Sprintf("TCP port %d is public", port))
		}
	}
	return strings.Join(parts, "; ")
}
