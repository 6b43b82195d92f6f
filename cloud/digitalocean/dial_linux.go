package digitalocean

import (
	"errors"
	"syscall"

	"golang.org/x/sys/unix"
)

// limitRetransmission has the kernel close a connection whose data goes unacknowledged for retransmitFor.
func limitRetransmission(_, _ string, conn syscall.RawConn) error {
	var optionErr error
	err := conn.Control(func(fd uintptr) {
		optionErr = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(retransmitFor.Milliseconds()))
	})
	return errors.Join(err, optionErr)
}
