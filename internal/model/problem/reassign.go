package problem

import (
	"net/netip"
	"strconv"
)

// ReassignCommand returns the command that moves a reserved IP without the cluster. A droplet of zero gives a placeholder.
func ReassignCommand(address netip.Addr, droplet int64) string {
	command := "reserved-ip-action"
	if address.Is6() {
		command = "reserved-ipv6"
	}
	target := "DROPLET_ID"
	if droplet != 0 {
		target = strconv.FormatInt(droplet, 10)
	}
	return "`doctl compute " + command + " assign " + address.String() + " " + target + "`"
}
