package condition

import (
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/frontproxy"
	"github.com/doproxy/doproxy/inventory"
)

// ofProxyHeaders warns where the default removal of proxy headers does not happen, or hits a proxy's true headers.
func ofProxyHeaders(st *inventory.State) (all []inventory.Condition) {
	if st.Settings == nil || !st.Settings.Ingress.StripsByDefault() {
		return nil
	}
	for _, n := range st.SortedNodes() {
		if n.PassesProxyHeaders {
			all = append(all, ofNode(condition.HAProxySpoofable, n.Name, time.Time{},
				"its custom HAProxy template lets clients forge X-Forwarded-Host and other proxy headers",
				"copy the .StripProxyHeaders lines of `doproxy generate --default-template`, or set ingress.strip_proxy_headers to false"))
		}
	}

	if finding, fix := frontproxy.Describe(requestSource(st)); finding != "" {
		all = append(all, inventory.Condition{
			Key: string(condition.IngressProxied), Type: condition.IngressProxied,
			Message: finding + ", but ingress.trusted_proxies is not set, so applications do not get the clients' addresses",
			Fix:     fix + "; if you have no proxy, set ingress.strip_proxy_headers to true",
		})
	}
	return all
}

// requestSource returns where the cluster's requests come from. A standby node may only get those of a private monitor, so direct clients
// of another node outweigh them.
func requestSource(st *inventory.State) inventory.RequestSource {
	for _, source := range []inventory.RequestSource{inventory.FromCloudflare, inventory.FromClients, inventory.FromPrivateNetwork} {
		for n := range st.Nodes.Values() {
			if n.RequestSource == source {
				return source
			}
		}
	}
	return ""
}
