// Package deploy has the files that make a machine one of doproxy's load balancers.
package deploy

import "embed"

// Files are the units of systemd, the drop-in of HAProxy's, and the scripts that make a machine ready and give HAProxy back.
//
//go:embed doproxy.service doproxy-check.socket doproxy-check@.service haproxy-override.conf doproxy-node-setup haproxy-restore
//go:embed install-packages os-updates needrestart.conf
var Files embed.FS
