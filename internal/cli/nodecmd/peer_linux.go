package nodecmd

import (
	"errors"
	"net"
	"syscall"
)

// peerPID returns the ID of the process at the other end of a Unix socket.
func peerPID(conn net.Conn) (pid int32, err error) {
	unix, isUnix := conn.(*net.UnixConn)
	if !isUnix {
		return 0, errors.New("the connection is not to a Unix socket")
	}
	raw, err := unix.SyscallConn()
	if err != nil {
		return 0, err
	}
	var peer *syscall.Ucred
	if e := raw.Control(func(fd uintptr) {
		peer, err = syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED)
	}); e != nil {
		return 0, e
	}
	if err != nil {
		return 0, err
	}
	return peer.Pid, nil
}
