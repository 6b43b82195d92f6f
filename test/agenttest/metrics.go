package agenttest

import "net"

// Metrics returns what the node's agent answers to a Prometheus server on the same machine; empty if it does not answer.
func (n *Node) Metrics() string {
	text, err := get(n.cluster.ctx, n.cluster.client, "http://"+n.httpAddress()+"/metrics")
	if err != nil {
		return ""
	}
	return text
}

// localListener is a listener whose clients are on its own machine.
type localListener struct{ net.Listener }

func (l localListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return localConn{conn}, nil
}

type localConn struct{ net.Conn }

func (localConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }
