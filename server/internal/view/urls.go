package view

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/internal/model/siteurl"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// SetPoolURLs sets the URL of each pool in a status that has its nodes, settings and reserved IPs. st is the whole state, because the
// status lacks the pools that the caller may not see.
func SetPoolURLs(status *pb.GetStatusResponse, st *inventory.State, now time.Time) {
	table := hostcert.New(st, now)
	isRouted := func(name string) bool {
		host := inventory.CanonicalHost(name)
		wildcard := hostcert.Wildcard(host)
		return table.Pool(host) != "" || wildcard != "" && table.Pool(wildcard) != ""
	}
	hosts := siteurl.Hosts{
		Default:    siteurl.FirstName(slices.DeleteFunc(siteurl.UnroutedNames(status), isRouted)),
		RoundRobin: siteurl.FirstName(slices.DeleteFunc(siteurl.UnroutedRoundRobinNames(status), isRouted)),
		UsesHTTPS: func(host string) bool {
			c := table.Of(inventory.CanonicalHost(host))
			return c.Current.Kind != hostcert.None || c.Planned.Kind != hostcert.None
		},
	}

	for _, p := range status.GetPools() {
		p.Url = new(siteurl.Of(p, status, hosts))
	}
}
