// Package frontproxy recognizes a proxy in front of the load balancers by the addresses from which requests come.
package frontproxy

import (
	"net/netip"
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// minRequests is how many requests it takes to name their source.
const minRequests = 10

var cloudflare = parseNetworks(inventory.CloudflareNetworks())

func parseNetworks(texts []string) (networks []netip.Prefix) {
	for _, text := range texts {
		networks = append(networks, netip.MustParsePrefix(text))
	}
	return networks
}

// SourceOf returns the source of more than half of some requests, given their clients. Loopback addresses do not count, because the
// agent's own checks have them.
func SourceOf(clients []netip.Addr) inventory.RequestSource {
	var total, fromCloudflare, private int
	for _, client := range clients {
		if !client.IsValid() || client.IsLoopback() {
			continue
		}
		total++
		if client.IsPrivate() {
			private++
		} else if slices.ContainsFunc(cloudflare, func(n netip.Prefix) bool { return n.Contains(client) }) {
			fromCloudflare++
		}
	}

	switch {
	case total < minRequests:
		return ""
	case 2*(fromCloudflare+private) <= total:
		return inventory.FromClients
	case fromCloudflare >= private:
		return inventory.FromCloudflare
	}
	return inventory.FromPrivateNetwork
}

// Describe returns what a source suggests, and how to declare its proxy. Both are empty if it suggests none.
func Describe(source inventory.RequestSource) (finding, fix string) {
	switch source {
	case inventory.FromCloudflare:
		return "most requests come from Cloudflare", "set ingress.trusted_proxies to [cloudflare]"
	case inventory.FromPrivateNetwork:
		return "most requests come from private addresses, as if through a proxy", "list that proxy's network in ingress.trusted_proxies"
	default:
		return "", ""
	}
}
