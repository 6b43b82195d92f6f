package agenttest

import (
	"context"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// Connect returns an administrator's connection to the node's API, which is closed with the cluster.
func (n *Node) Connect() *grpc.ClientConn {
	c := n.cluster
	conn, err := grpc.NewClient("passthrough:///"+n.APIAddress(), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			return c.network.Dial(ctx, "tcp", address)
		}))
	if err != nil {
		c.t.Fatal(err)
	}
	context.AfterFunc(c.ctx, func() { conn.Close() })
	return conn
}

// Dial connects to the node's API whatever the address, as an SSH connection to its socket does.
func (n *Node) Dial(ctx context.Context, _, _ string) (net.Conn, error) {
	return n.cluster.network.Dial(ctx, "tcp", n.APIAddress())
}
