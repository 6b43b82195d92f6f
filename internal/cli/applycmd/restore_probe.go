package applycmd

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// probeTime is how long the load balancers of a backup's cluster have to accept a connection.
const probeTime = 3 * time.Second

// findOriginal returns an address at which the backup's cluster accepts connections, or "".
func findOriginal(s *session.Session, doc *session.Document, here *doproxyv1.GetStatusResponse) string {
	ctx, cancel := context.WithTimeout(s.Ctx, probeTime)
	defer cancel()
	addresses := originalAddresses(doc, here)
	responding := make([]string, len(addresses))
	var probes sync.WaitGroup
	for i, address := range addresses {
		probes.Go(func() {
			if conn, err := s.Options.Dial(ctx, "tcp", address); err == nil {
				_ = conn.Close()
				responding[i] = address
			}
		})
	}
	probes.Wait()
	return cmp.Or(responding...)
}

// originalAddresses returns the load balancers of a backup, and the reserved IPs and names that outlive them. It omits those at which this
// cluster would respond itself.
func originalAddresses(doc *session.Document, here *doproxyv1.GetStatusResponse) []string {
	addresses := strings.Fields(cmp.Or(doc.Backup, new(config.Backup)).Nodes)
	ports := []string{"80", "443"}
	if len(addresses) > 0 {
		_, port, _ := net.SplitHostPort(addresses[0])
		ports = []string{port}
	}

	hosts := slices.DeleteFunc(slices.Clone(doc.Settings.GetIngress().GetReservedIps()), func(ip string) bool { return holds(here, ip) })
	for _, name := range doc.Settings.GetIngress().GetDns() {
		if !publishes(here, fqdnOf(name)) {
			hosts = append(hosts, strings.Replace(fqdnOf(name), "*", "any", 1))
			continue
		}
		for _, c := range conditionsOf(here, condition.DNSForeign) {
			hosts = append(hosts, c.GetParameters()[inventory.ParameterAddress])
		}
	}
	for _, host := range hosts {
		for _, port := range ports {
			addresses = append(addresses, net.JoinHostPort(host, port))
		}
	}

	own := nodeAddresses(here)
	return slices.DeleteFunc(addresses, func(address string) bool { return slices.Contains(own, address) })
}

// nodeAddresses returns where a cluster's load balancers accept clients.
func nodeAddresses(status *doproxyv1.GetStatusResponse) (all []string) {
	for _, n := range status.GetNodes() {
		all = append(all, config.ClientAddress(n.GetPublicIpv4(), n.GetAddresses())...)
	}
	return all
}

// hasTraffic reports whether a cluster gets clients through a reserved IP or a DNS name of a backup.
func hasTraffic(here *doproxyv1.GetStatusResponse, backup *doproxyv1.Settings) bool {
	return len(heldAddresses(here, backup))+len(publishedNames(here, backup)) > 0
}

// heldAddresses returns the reserved IPs of a backup that a cluster holds.
func heldAddresses(here *doproxyv1.GetStatusResponse, backup *doproxyv1.Settings) []string {
	return slices.DeleteFunc(slices.Clone(backup.GetIngress().GetReservedIps()), func(ip string) bool { return !holds(here, ip) })
}

// publishedNames returns the DNS names of a backup that resolve to a cluster.
func publishedNames(here *doproxyv1.GetStatusResponse, backup *doproxyv1.Settings) (names []string) {
	for _, name := range backup.GetIngress().GetDns() {
		if publishes(here, fqdnOf(name)) {
			names = append(names, fqdnOf(name))
		}
	}
	return names
}

func holds(here *doproxyv1.GetStatusResponse, address string) bool {
	return slices.ContainsFunc(here.GetReservedIps(), func(ip *doproxyv1.ReservedIp) bool {
		return ip.GetAddress() == address && ip.GetNode() != ""
	})
}

func publishes(here *doproxyv1.GetStatusResponse, fqdn string) bool {
	return slices.ContainsFunc(here.GetDnsRecords(), func(r *doproxyv1.DnsRecord) bool { return r.GetFqdn() == fqdn })
}

func fqdnOf(name *doproxyv1.DnsName) string {
	return inventory.DNSName{Domain: name.GetDomain(), Name: name.GetName()}.FQDN()
}

func conditionsOf(here *doproxyv1.GetStatusResponse, kind inventory.EventType) []*doproxyv1.Condition {
	return slices.DeleteFunc(slices.Clone(here.GetConditions()), func(c *doproxyv1.Condition) bool { return c.GetType() != string(kind) })
}
