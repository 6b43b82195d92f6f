//go:build !linux

package cli

import (
	"errors"
	"net"
)

// peerOf fails: agents run on Linux.
func peerOf(net.Conn) (pid int32, err error) {
	return 0, errors.New("this system cannot identify the process behind a socket")
}
