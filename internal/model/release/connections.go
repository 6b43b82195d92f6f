package release

import (
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// A worker that cannot reach its queue retries, and so stays healthy. From outside it looks like one that needs no connection, such as an
// idle scheduler. Only the old workers with the same command can tell them apart.

const (
	// promptConnection is how soon a worker has connected if it does so at its start, and not for its first task.
	promptConnection = 30 * time.Second
	// connectionDeadline is how long a new worker may then serve without having connected.
	connectionDeadline = 2 * time.Minute
)

// RecordConnection returns the writes that keep a new worker from replacing old ones until it has connected as they did, and that count it
// against its release after connectionDeadline. watched is how long this leader has seen it serve.
func RecordConnection(
	st *inventory.State, p *inventory.Pool, d *inventory.Droplet, reports Containers, watched time.Duration, log []string,
) Writes {
	r := CurrentRollout(st, p)
	crash := r.Crashes[d.Name]
	if !p.Worker || crash.IsFatal {
		return Writes{}
	}

	old := PreviousWorkers(st, p, d)
	mayBeCutOff := func(other *inventory.Droplet) bool { return isServingWorker(other) && !reports[other.Name].IsConnected }
	isOverdue := watched >= connectionDeadline
	switch {
	case r.SkipsGuard, p.Rollout.WithDefaults().Guard == inventory.ActionNone, hasReleaseConnected(st, d, reports):
		crash.IsUnconnected = false
	case reports[d.Name].IsUnconnected && needConnections(old, reports):
		crash.IsUnconnected = true
		crash.IsFatal = isOverdue && !slices.ContainsFunc(old, mayBeCutOff) // a queue that is down shows nothing about the release
	case isOverdue && !needConnections(old, reports): // otherwise, missing evidence changes nothing
		crash.IsUnconnected = false
	}
	return recordCrash(st, r, d, crash, log)
}

// hasReleaseConnected reports whether any droplet with the same template has connected.
func hasReleaseConnected(st *inventory.State, d *inventory.Droplet, reports Containers) bool {
	return slices.ContainsFunc(st.PoolDroplets(d.Pool), func(other *inventory.Droplet) bool {
		return other.TemplateHash == d.TemplateHash && reports[other.Name].ConnectedAfter > 0
	})
}

// needConnections reports whether there are workers, and all of them connected at their start and usually stay connected.
func needConnections(workers []*inventory.Droplet, reports Containers) bool {
	for _, d := range workers {
		if c := reports[d.Name]; !c.IsUsuallyConnected || c.ConnectedAfter > promptConnection {
			return false
		}
	}
	return len(workers) > 0
}

// connectionFailure returns the decision about a new worker that has missed its connectionDeadline, or the zero Decision. One is enough,
// because healing does not replace it.
func (m *machine) connectionFailure() Decision {
	for name, crash := range lists.ByKey(m.Rollout.Crashes) {
		if crash.IsFatal && crash.IsUnconnected {
			const format = "%s has not connected to any server for a full second, unlike the old workers; " +
				"if that is intended, set rollout.guard to none"
			return Decision{Verdict: Bad, Reason: Crashed, Message: fmt.Sprintf(format, name)}
		}
	}
	return Decision{}
}
