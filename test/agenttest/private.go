package agenttest

import (
	"context"
	"net"
	"net/netip"
	"sync/atomic"
)

// privateFaults are the faults of a node's connections to other agents. Each drops packets silently.
type privateFaults struct {
	isInboundCut, isOutboundCut atomic.Bool
}

// CutPrivate cuts or restores the node's private network, over which it reaches the store, other agents and droplets. An agent that
// starts meanwhile has a new connection to the store, which takes another call.
func (n *Node) CutPrivate(isCut bool) {
	n.private.isInboundCut.Store(isCut)
	n.CutQueries(isCut)
	n.HAProxy.CutAll(isCut)
	if isCut {
		n.Store.Partition()
	} else {
		n.Store.Heal()
	}
}

// CutQueries cuts or restores only the connections that this node opens to other agents.
func (n *Node) CutQueries(isCut bool) { n.private.isOutboundCut.Store(isCut) }

// dialPeer connects this node to another over the private network.
func (n *Node) dialPeer(ctx context.Context, network, address string) (net.Conn, error) {
	to, _ := netip.ParseAddrPort(address)
	target := n.cluster.nodeAt(to.Addr())
	isCut := func() bool {
		return n.private.isOutboundCut.Load() || target != nil && target.private.isInboundCut.Load()
	}
	if isCut() {
		return nil, drop(ctx)
	}

	conn, err := n.cluster.dialNode(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return lossyConn{conn, isCut}, nil
}

// lossyConn loses what is written while its network is cut.
type lossyConn struct {
	net.Conn
	isCut func() bool
}

func (c lossyConn) Write(data []byte) (int, error) {
	if c.isCut() {
		return len(data), nil
	}
	return c.Conn.Write(data)
}
