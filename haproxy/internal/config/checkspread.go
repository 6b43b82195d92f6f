package config

import "time"

// HAProxy has one limit, max-spread-checks, on two delays: that of the first check of a server that is added at run time, which holds
// up a rollback, and the time over which it spreads all first checks after a reload. So the limit grows with the servers.
const (
	minCheckSpread = 100 * time.Millisecond
	// checkSpreadPerServer spreads 1,000 servers over the whole default interval.
	checkSpreadPerServer = 2 * time.Millisecond
)

// checkSpreadMark ends the line with that limit. A change of its number is worth no reload.
const checkSpreadMark = " # for this number of servers"

// CheckSpreadLine returns the line of the global section that limits the delay of first checks.
func (v *view) CheckSpreadLine() string {
	var spread time.Duration
	for i := range v.Backends {
		spread += time.Duration(len(v.Backends[i].Servers)) * checkSpreadPerServer
	}
	return "max-spread-checks " + duration(max(spread, minCheckSpread)) + checkSpreadMark
}
