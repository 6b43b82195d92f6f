//go:build !linux

package nodecmd

import (
	"errors"
	"net"
)

// peerPID fails: agents run on Linux.
func peerPID(net.Conn) (pid int32, err error) {
	return 0, errors.New("this system cannot identify the process behind a socket")
}
