package warning

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/doproxy/doproxy/certificates"
	"github.com/doproxy/doproxy/internal/model/launchedetcd"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/condition"
	"github.com/doproxy/doproxy/server/internal/phrase"
)

// ForSettings names the consequence of what a change removes from the settings, except whole safeguards, which FindConflicts reports. A
// section of a file replaces the whole section, so a key that was only omitted is removed too.
func ForSettings(st *inventory.State, next *inventory.Settings) []*pb.SettingsWarning {
	var w warningList
	was, is := &st.Settings.Ingress, &next.Ingress
	w.removed("ingress.reserved_ips", missing(was.ReservedIPs, is.ReservedIPs, netip.Addr.String),
		"failover stops for %s: the site is down there when the load balancer that holds the address fails")
	w.removed("ingress.dns", missing(was.DNS, is.DNS, inventory.DNSName.FQDN),
		"DNS failover stops for %s: the records stay as they are, also those of a load balancer that fails or is deleted")
	w.removed("ingress.trusted_proxies", uncovered(was.TrustedProxies, is.TrustedProxies),
		"%s will no longer be trusted: applications and rate limits see the proxy's address instead of the client's")
	w.removed("ingress.proxy_protocol", uncovered(was.ProxyProtocol, is.ProxyProtocol),
		"connections from %s that start with a PROXY protocol header will fail")
	if c := condition.NoCandidate(st); c != nil {
		w = append(w, &pb.SettingsWarning{Field: "never_lead", Message: condition.Describe(*c)})
	}
	w.https(st, next)
	w.loadBalancers(st, next.LoadBalancers)
	w.replacement(st, next)
	w.skippedNames(st, next)
	w.movedWebhooks(st, next)
	hookName := func(h inventory.Webhook) string { return h.Name }
	w.removed("notifications.webhooks", missing(st.Settings.Webhooks(), next.Webhooks(), hookName),
		"events are no longer sent to webhook %s")
	if limit := st.Settings.Limits.LeavePercent; limit > 0 && next.Limits.LeavePercent == 0 {
		w.removed("limits.leave_percent", []string{fmt.Sprint(limit, "%")},
			"the limit of %s is removed: any number of droplets may drain together")
	}
	if len(next.DefaultSSHKeys()) == 0 {
		w.removed("defaults.ssh_keys", st.Settings.DefaultSSHKeys(), "new droplets of pools without template.ssh_keys no longer get the key %s")
	}
	switch was, is := st.Settings.ManagesFirewalls(), next.ManagesFirewalls(); {
	case is && !was && st.Droplets.Len() > 0:
		w.add("firewalls.managed", "droplets will accept SSH, app and health ports from the load balancers only. "+
			"List all other inbound traffic, also within the VPC, in each pool's firewall.inbound")
	case was && !is:
		w.add("firewalls.managed", "new droplets get no firewall, and the existing firewalls no longer follow changed ports")
	}
	return w
}

type warningList []*pb.SettingsWarning

// removed adds a warning if there are values. The consequence has one %s for them.
func (w *warningList) removed(field string, values []string, consequence string) {
	if len(values) > 0 {
		w.add(field, fmt.Sprintf(consequence, phrase.ShortList(values))+". To prevent this, keep the current value of "+field)
	}
}

func (w *warningList) add(field, message string) {
	*w = append(*w, &pb.SettingsWarning{Field: field, Message: message, Disruptive: true})
}

// loadBalancers adds the warnings about nodes that a change removes.
func (w *warningList) loadBalancers(st *inventory.State, is *inventory.LoadBalancers) {
	was := cmp.Or(st.Settings.LoadBalancers, &inventory.LoadBalancers{Count: st.Members.Len(), Disabled: true})
	if !is.IsEnabled() {
		if was.IsEnabled() {
			w.add("load_balancers.disabled", "lost load balancers are no longer replaced")
		}
		return
	}
	if is.Count < was.Count {
		w.add("load_balancers.count", fmt.Sprintf("%d of %d load balancers will be deleted; the cluster then survives the loss of %d",
			was.Count-is.Count, was.Count, min((is.Count-1)/2, 2)))
	}
	if launchedetcd.Name(st) != "" { // each member has the API CA's whole secret
		return
	}
	if is.Count == 1 && (was.Count > 1 || was.IsEnabled() && (is.Size != was.Size || is.Image != was.Image)) {
		w.add("load_balancers.count", "going from two nodes to one replaces the API CA: run `doproxy launch` again afterwards")
	}
}

// https adds the warnings about certificates.
func (w *warningList) https(st *inventory.State, next *inventory.Settings) {
	was, is := st.Settings.Ingress.HTTPS, next.Ingress.HTTPS
	if was == nil || is == nil {
		return
	}
	before, now := cmp.Or(was.Directory, inventory.LetsEncrypt), cmp.Or(is.Directory, inventory.LetsEncrypt)
	if before != now {
		w.add("ingress.https.directory", fmt.Sprintf("the CA changes from %s to %s: every TLS certificate is ordered again, and clients that do "+
			"not trust the new CA reject them", certificates.AuthorityName(before), certificates.AuthorityName(now)))
	} else if was.DirectoryCA != "" && is.DirectoryCA == "" {
		w.removed("ingress.https.directory_ca", []string{certificates.AuthorityName(now)},
			"renewals fail unless the load balancers' system trust store has the root certificate of %s")
	}
}

// missing returns the names of the entries of before that after does not have.
func missing[T any](before, after []T, name func(T) string) (names []string) {
	for _, entry := range before {
		if !slices.ContainsFunc(after, func(other T) bool { return name(other) == name(entry) }) {
			names = append(names, name(entry))
		}
	}
	return names
}

// uncovered returns the networks of before that no network of after contains. An empty after removes a safeguard instead.
func uncovered(before, after []inventory.Network) (names []string) {
	if len(after) == 0 {
		return nil
	}
	for _, n := range before {
		if !slices.ContainsFunc(after, func(other inventory.Network) bool { return other.Bits() <= n.Bits() && other.Contains(n.Addr()) }) {
			names = append(names, n.String())
		}
	}
	return names
}
