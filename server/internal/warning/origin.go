package warning

import (
	"time"

	"github.com/doproxy/doproxy/internal/keyring/certchain"
	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/phrase"
)

// newOriginHosts names the hosts that a change begins to route, and that get a CDN's origin certificate instead of an automatic one.
// It needs no confirmation, because their DNS records may well be proxied. The leader reports those that are not.
func newOriginHosts(before, after *inventory.State, now time.Time) (all []conflict.Conflict) {
	if len(after.CustomNames()) == 0 {
		return nil
	}

	was := hostcert.New(before, now)
	is := hostcert.New(after, now)
	byPool := map[string][]string{}
	for host, source := range lists.ByKey(is.CustomHosts()) {
		pool := is.Pool(host)
		isNew := pool != "" && was.Pool(host) == ""
		if isNew && isOriginChain(source.Chain) {
			byPool[pool] = append(byPool[pool], host)
		}
	}

	for pool, hosts := range lists.ByKey(byPool) {
		all = append(all, conflict.Conflict{
			Pool: pool, Field: "backend.hosts", Value: "the TLS certificate of " + phrase.ShortList(hosts),
			Message: "is an origin certificate, which is trusted only through Cloudflare. Proxy the DNS records through Cloudflare, " +
				"or add a publicly trusted certificate with `doproxy https add`",
		})
	}
	return all
}

func isOriginChain(text string) bool {
	chain := certchain.Parse(text)
	return len(chain) > 0 && certchain.IsOrigin(chain[0])
}
