//go:build !linux

package digitalocean

import "syscall"

// limitRetransmission does nothing, because leaders run only on Linux.
func limitRetransmission(string, string, syscall.RawConn) error { return nil }
