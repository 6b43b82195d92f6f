package driver

import (
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/tls"
)

// State reports whether a HAProxy serves.
type State string

// The states.
const (
	// Starting means that HAProxy has not been seen yet.
	Starting State = "starting"
	// Running means that HAProxy runs and responds. Whether it has taken everything that was
	// applied is another matter: Status.Error says what it has not.
	Running State = "running"
	// Failed means that HAProxy does not run, does not respond, or cannot reopen a frontend; Status.Error says why.
	Failed State = "failed"
)

// Status is how a HAProxy is, compared with what is desired.
type Status struct {
	State State
	Since time.Time // of State
	// Wanted is the revision last given to Apply, Applied the last one that took
	// effect as a whole. ServersApplied is the last one as of which the servers are as
	// desired: it advances while the rest is rejected. (If another reloads HAProxy, it
	// takes up to StatsInterval until that is noticed; a Sample's Revision is never
	// ahead of what the worker that takes connections has.) Held counts the servers
	// that are kept at weight 0 until their first check has ended, though they should
	// serve.
	Wanted, Applied, ServersApplied int64
	Held                            int
	// RejectedItems are the pools, and the keys of ingress settings, that stay at their last accepted versions, separated by spaces. It is
	// empty unless Error is only about them. OthersApplied is then the last revision of which everything else took effect.
	RejectedItems string
	OthersApplied int64
	// Connected reports whether HAProxy responds on its runtime socket.
	Connected bool
	Version   string
	PID       int // of the worker
	MasterPID int
	// Binds are the addresses with ports at which the running file accepts connections from other machines, separated by spaces. It is
	// empty if that is unknown, as when HAProxy listens only on loopback behind another proxy.
	Binds string
	// BusyPorts describes the ports of TCP pools and of the statistics page that HAProxy runs without, because other programs hold them.
	BusyPorts string
	// Replaced counts the workers that reloads have replaced and that still have clients.
	Replaced int
	// CutConnections counts those that were closed since Run began, because there were too many such workers.
	CutConnections int
	// IsOverloaded means that HAProxy is at its connection limit, or was within the last half minute.
	IsOverloaded bool
	// Reloads, Repairs (differences that neither Apply nor this Sync had
	// made) and Starts count since Run began.
	Reloads, Repairs, Starts int
	// Error is the last failure while it lasts, in HAProxy's own words where it has
	// rejected something. While State is Running, HAProxy serves with what it had.
	Error   string
	ErrorAt time.Time
	// IsCertificateStale says that Error is only about certificate files whose last good copies are served. HAProxy still loads changes.
	IsCertificateStale bool
	// DiskFix says what to do about Error if the agent could not write a file because of its disk; see inventory.DiskFix.
	DiskFix string
	// FormerFile is the newest copy of a configuration that served clients before doproxy replaced it. Empty: there is none.
	FormerFile string
	// TemplateWarning is the TemplateWarning of the running configuration.
	TemplateWarning string
	// PassesProxyHeaders means that its template ignores Config.StripsByDefault.
	PassesProxyHeaders bool
	// Certificates is nil unless HAProxy has loaded a configuration with a Bind.Certificate.
	Certificates *tls.ServedFiles
}
