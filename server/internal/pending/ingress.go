package pending

import (
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// reloadTimeout is how long HAProxy may take to load a change.
	reloadTimeout = time.Minute
	// cloudTimeout is how long DigitalOcean may take for a change, with retries.
	cloudTimeout = 5 * time.Minute
)

// ingressItems leaves out certificates, since their names often point to the cluster only later.
func ingressItems(st *inventory.State) []Item {
	items := haproxyItems(st)
	settings := st.Settings.Ingress.WithDefaults()
	timeout := cloudTimeout + time.Duration(settings.SettleAfter)
	for _, address := range settings.ReservedIPs {
		blocker := reported(st, func(c inventory.Condition) bool {
			return strings.HasPrefix(c.Key, "ingress ip "+address.String()+" ") && !isAboutFailover(c)
		})
		isLost := blocker != nil && blocker.Type != condition.IngressFailing // an API outage does not undo an assignment
		if a := st.Assignments.Get(address); a == nil || a.Node == "" || a.Verified.IsZero() || isLost {
			items = append(items, Item{Text: "the assignment of " + address.String(), Blocker: blocker, Timeout: timeout})
		}
	}
	for _, name := range settings.DNS {
		blocker := reported(st, func(c inventory.Condition) bool {
			return strings.HasPrefix(c.Key, "ingress dns "+name.FQDN()+" ") && c.Type != condition.DNSForeign && c.Type != condition.DNSKept
		})
		if !isPublished(st.DNS.Get(name.FQDN())) || blocker != nil && blocker.Type == condition.DNSMissing {
			items = append(items, Item{Text: "the DNS records of " + name.FQDN(), Blocker: blocker, Timeout: timeout})
		}
	}
	return items
}

// isAboutFailover reports whether a condition concerns moving a reserved IP that a node already holds.
func isAboutFailover(c inventory.Condition) bool {
	return c.Type == condition.IngressWaiting || c.Type == condition.IngressStays && c.Node != ""
}

// isPublished reports whether a name resolves to a load balancer.
func isPublished(name *inventory.DNSRecords) bool {
	return name != nil && slices.ContainsFunc(name.Records, func(r inventory.DNSRecord) bool { return r.ID != 0 })
}

// haproxyItems returns the running HAProxies that lack the settings.
func haproxyItems(st *inventory.State) (items []Item) {
	for _, name := range slices.Sorted(st.Nodes.Keys()) {
		n := st.Nodes.Get(name)
		if n.AppliedFor("") >= st.Settings.Mod || n.HAProxy != "running" {
			continue
		}
		item := Item{Text: "HAProxy on " + name, Timeout: reloadTimeout}
		if n.ErrorFor("") != "" {
			item.Blocker = &inventory.Condition{
				Node: name, Message: "HAProxy on " + name + " has not loaded it: " + n.Error,
				Fix: "correct the file or the node's HAProxy template; the previous configuration keeps serving",
			}
		}
		items = append(items, item)
	}
	return items
}
