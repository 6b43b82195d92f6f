// Package outbound connects a droplet to outside services.
package outbound

import (
	"context"
	"net"
	"time"
)

// ipv4Time is how long a connection over IPv4 may take before any family is tried.
const ipv4Time = 3 * time.Second

// Dial opens a connection, as net.Dialer.DialContext does.
type Dial = func(ctx context.Context, network, address string) (net.Conn, error)

// PreferIPv4 returns a Dial that tries IPv4 first. Services such as Docker Hub and ntfy limit IPv6 clients by their /64, which droplets
// share with other customers.
func PreferIPv4(dial Dial) Dial {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		first, cancel := context.WithTimeout(ctx, ipv4Time)
		defer cancel()
		if conn, err := dial(first, "tcp4", address); err == nil {
			return conn, nil
		}
		return dial(ctx, network, address)
	}
}
