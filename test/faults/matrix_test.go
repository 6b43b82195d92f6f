package faults

import "slices"

// matrix is the expected result of each fault. The table in docs/failure-modes.md is generated from it.
var matrix = []row{
	{fault: publicNetwork, on: leader, address: stays, record: removed, leadership: moves, must: offline},
	{fault: publicNetwork, on: holder, address: moves, record: removed, leadership: stays, must: offline},
	{fault: publicNetwork, on: both, address: moves, record: removed, leadership: moves, must: offline},
	{fault: publicNetwork, on: bystander, address: stays, record: removed, leadership: stays, must: offline},

	{fault: privateNetwork, on: leader, address: stays, record: removed, leadership: moves, must: silent, may: alone},
	{fault: privateNetwork, on: holder, address: moves, record: removed, leadership: stays, must: silent, may: alone},
	{fault: privateNetwork, on: both, address: moves, record: removed, leadership: moves, must: silent, may: alone},
	{fault: privateNetwork, on: bystander, address: stays, record: removed, leadership: stays, must: silent, may: alone},
	{fault: privateNetwork, on: holder, store: localEtcd, address: moves, record: removed, leadership: stays, must: silent, may: alone},
	{fault: privateNetwork, on: both, store: localEtcd, address: moves, record: removed, leadership: moves, must: silent, may: alone},

	// Only the leader calls the API, so another node need not notice that it has lost it.
	{fault: onlyAPI, on: leader, address: stays, record: kept, leadership: moves, clients: unaffected, must: noAPI},
	{fault: onlyAPI, on: holder, address: stays, record: kept, leadership: stays, clients: unaffected, may: noAPI},
	{fault: onlyAPI, on: both, address: stays, record: kept, leadership: moves, clients: unaffected, must: noAPI},
	{fault: onlyAPI, on: bystander, address: stays, record: kept, leadership: stays, clients: unaffected, may: noAPI},

	// A follower of Raft needs both directions to the leader to keep its lease. With etcd, the nodes do not depend on one another.
	{fault: oneWayToLeader, on: holder, address: moves, record: removed, leadership: stays, clients: unaffected, must: silent},
	{fault: oneWayToLeader, on: bystander, address: stays, record: removed, leadership: stays, clients: unaffected, must: silent},
	{fault: oneWayToHolder, on: leader, store: raft, victim: holder, address: moves, record: removed, leadership: stays, clients: unaffected, must: silent},
	{fault: oneWayToHolder, on: leader, store: etcd, address: stays, record: kept, leadership: stays, clients: unaffected},
	{fault: oneWayToHolder, on: bystander, address: stays, record: kept, leadership: stays, clients: unaffected},
	{fault: oneWayToBystander, on: both, store: raft, victim: bystander, address: stays, record: removed, leadership: stays, clients: unaffected, must: silent},
	{fault: oneWayToBystander, on: both, store: etcd, address: stays, record: kept, leadership: stays, clients: unaffected},

	{fault: frozenAgent, on: leader, address: stays, record: removed, leadership: moves, clients: unaffected, must: silent},
	{fault: frozenAgent, on: holder, address: moves, record: removed, leadership: stays, clients: unaffected, must: silent},
	{fault: frozenAgent, on: both, address: moves, record: removed, leadership: moves, clients: unaffected, must: silent},
	{fault: frozenAgent, on: bystander, address: stays, record: removed, leadership: stays, clients: unaffected, must: silent},

	{fault: frozenHAProxy, on: leader, address: stays, record: removed, leadership: stays, must: hung},
	{fault: frozenHAProxy, on: holder, address: moves, record: removed, leadership: stays, must: hung},
	{fault: frozenHAProxy, on: both, address: moves, record: removed, leadership: stays, must: hung},
	{fault: frozenHAProxy, on: bystander, address: stays, record: removed, leadership: stays, must: hung},

	{fault: powerLoss, on: leader, address: stays, record: removed, leadership: moves, must: silent},
	{fault: powerLoss, on: holder, address: moves, record: removed, leadership: stays, must: silent},
	{fault: powerLoss, on: both, address: moves, record: removed, leadership: moves, must: silent},
	{fault: powerLoss, on: bystander, address: stays, record: removed, leadership: stays, must: silent},
	{fault: powerLoss, on: holder, store: localEtcd, address: moves, record: removed, leadership: stays, must: silent},
	{fault: powerLoss, on: both, store: localEtcd, address: moves, record: removed, leadership: moves, must: silent},

	{fault: slowRestart, on: holder, address: stays, record: kept, leadership: stays, clients: unaffected},
	{fault: slowRestart, on: both, address: stays, record: kept, leadership: moves, clients: unaffected},
	{fault: slowRestart, on: holder, store: localEtcd, address: stays, record: kept, leadership: stays, clients: unaffected},

	// A node that is restarting pages only after two minutes.
	{fault: restartPowerLoss, on: holder, address: moves, record: removed, leadership: stays, may: silent},
	{fault: restartPowerLoss, on: both, address: moves, record: removed, leadership: moves, may: silent},
	{fault: restartHAProxyCrash, on: holder, address: moves, record: removed, leadership: stays, may: silent},
	{fault: restartHAProxyCrash, on: both, address: moves, record: removed, leadership: moves, may: silent},

	{fault: busyPool, on: holder, address: moves, record: removed, leadership: stays, must: cutOff, may: pages{"pool.errors", "pool.requests_abandoned"}},

	{fault: idlePoolFlaps, on: holder, address: stays, record: kept, leadership: stays, clients: unaffected, may: cutOff},
	{fault: idlePoolOnOne, on: bystander, victim: all, address: stays, record: kept, leadership: stays, clients: unaffected, may: slices.Concat(cutOff, poolPages, pages{"healing.held"})},
	{fault: stagedChange, on: all, address: stays, record: kept, leadership: stays, clients: unaffected, may: poolPages},
	{fault: maintenance, on: holder, address: stays, record: kept, leadership: stays, clients: unaffected, may: pages{"pool.maintenance"}},
	{fault: overload, on: holder, address: stays, record: kept, leadership: stays, clients: failing, must: pages{"haproxy.overloaded"}, may: blocked},
	{fault: tightFirewall, on: holder, address: stays, record: kept, leadership: stays, clients: unaffected, must: blocked},
	{fault: tightFirewall, on: all, address: stays, record: kept, leadership: stays, clients: unaffected},
	{fault: closedFirewall, on: both, address: stays, record: kept, leadership: stays, clients: failing, must: blocked},
	{fault: failingAPI, on: all, address: stays, record: kept, leadership: stays, clients: unaffected, may: cloudPages},
	{fault: slowAPI, on: all, address: stays, record: kept, leadership: stays, clients: unaffected, may: cloudPages},
	{fault: unreachableAPI, on: all, address: stays, record: kept, leadership: stays, clients: unaffected, may: cloudPages},
}

var (
	offline    = pages{"node.no_internet"}
	noAPI      = pages{"node.no_api"}
	blocked    = pages{"node.unreachable"}
	silent     = pages{"node.silent"}
	hung       = pages{"haproxy.down"}
	cutOff     = pages{"node.cut_off"}
	alone      = pages{"store.unreachable"}
	poolPages  = pages{"pool.down", "pool.errors"}
	cloudPages = pages{"cloud.unavailable"}
)

// A row is a fault and its expected result.
type row struct {
	fault fault
	on    role
	// store limits the row to one store. Without it, the row runs on Raft, and on etcd too if it hits the leader.
	store store
	// victim is the node whose record may be removed and which pages may name, if that is not the one with the fault.
	victim role

	address    outcome // of the reserved IP
	record     outcome // of the victim; the other records must be kept
	leadership outcome
	clients    service
	// must are the pages that must arrive and stay open while the fault lasts, and may the only others that are allowed.
	must, may pages
}

// pages are types of conditions.
type pages []string

// role says which node a fault hits. The leader and the holder of the reserved IP are different nodes, except with both.
type role string

const (
	leader    role = "leader"
	holder    role = "holder"
	both      role = "both"
	bystander role = "bystander"
	all       role = "all"
)

type outcome string

const (
	stays   outcome = "stays"
	moves   outcome = "moves"
	kept    outcome = "kept"
	removed outcome = "removed"
)

// service is what clients get while a fault lasts.
type service int

const (
	// recovering clients fail until the reserved IP or the DNS record has left the affected node.
	recovering service = iota
	unaffected
	failing
)

type store string

const (
	raft store = "raft"
	etcd store = "etcd"
	// localEtcd has a member on each node, as after `launch --store etcd`. The leader's member leads etcd.
	localEtcd store = "local-etcd"
)

func (r row) name() string { return r.fault.name + "/" + string(r.on) + "/" + string(r.store) }

// expand returns each row once for each of its stores.
func expand(rows []row) (expanded []row) {
	for _, r := range rows {
		for _, r.store = range r.stores() {
			expanded = append(expanded, r)
		}
	}
	return expanded
}

func (r row) stores() []store {
	if r.store != "" {
		return []store{r.store}
	}
	if r.on == leader || r.on == both {
		return []store{raft, etcd}
	}
	return []store{raft}
}
