package failover

import "github.com/doproxy/doproxy/inventory"

// EventUnavailable is a condition and a difference: the cluster has a reserved IP, and it would not fail over if the load balancer that
// holds it failed. Add the address to ingress.reserved_ips, or add load balancers.
const EventUnavailable inventory.EventType = "ingress.no_failover"
