package incident

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"path"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/secret"
	"github.com/doproxy/doproxy/webhook"
)

const (
	// criticalDelay is how long a critical condition must last. It exceeds the 15 s for which one burst of errors stays in node reports.
	criticalDelay = 20 * time.Second
	// routineDelay is how long any other condition must last.
	routineDelay = time.Minute
	// resolveDelay is how long a condition must be absent, so that one that flaps is one incident.
	resolveDelay = 30 * time.Second
	// startWindow is the time within which a recurring condition adds up to its delay.
	startWindow = 2 * time.Minute
	// A pool's outage must be absent for twice its longest pause, within these bounds, so that a crash loop is one incident.
	minPoolDelay, maxPoolDelay = time.Minute, 10 * time.Minute
)

func startDelay(c inventory.Condition) time.Duration {
	switch {
	case condition.Of(c.Type).Paging.Immediate:
		return 0
	case condition.CappedSeverity(c) == condition.Critical:
		return criticalDelay
	}
	return routineDelay
}

// outageOf returns the outage of which a condition is one form, or "".
func outageOf(c inventory.Condition) condition.Outage { return condition.Of(c.Type).Paging.Outage }

// keyOf returns the key of a condition's incident. Droplets of a pool that have the same problem share one.
func keyOf(c inventory.Condition) string {
	if kind := outageOf(c); kind != "" {
		return path.Join("outage", string(kind), c.Pool, c.Node)
	}
	if c.Type == condition.IngressFailing {
		c.Node = "" // the leader tries one node after another
	}
	return path.Join(string(c.Type), subjectOf(c))
}

// subjectOf returns what a condition is about, or "" for the whole cluster.
func subjectOf(c inventory.Condition) string {
	p := c.Parameters
	return path.Join(c.Pool, c.Node, p[condition.ParameterHost], p[inventory.ParameterAddress], p[condition.ParameterWebhook])
}

func newIncident(st *inventory.State, key string, c inventory.Condition, since time.Time) *inventory.Incident {
	c.Key, c.Since, c.Names = key, since.UTC(), nil
	c.Message, c.Fix, c.Parameters = secret.Hide(c.Message), secret.Hide(c.Fix), secret.HideAll(c.Parameters)
	parameters := map[string]string{}
	if st.Machines != nil {
		parameters[condition.ParameterLaunchName] = st.Machines.Cluster
	}
	if st.Meta != nil {
		parameters[condition.ParameterClusterUID] = st.Meta.UID
	}
	maps.Copy(parameters, c.Parameters)
	c.Parameters = parameters
	c.Fix = withCommand(c.Fix)
	id := fmt.Sprintf("i%.12x", sha256.Sum256([]byte(key)))
	return &inventory.Incident{ID: id, Condition: c, Severity: severityIn(st, c)}
}

// severityIn returns the severity that a new incident for a condition gets.
func severityIn(st *inventory.State, c inventory.Condition) string {
	return condition.CappedSeverity(condition.Cap(st, c)).String()
}

// withCommand returns a fix that has a command or a link, as that of every notification does.
func withCommand(fix string) string {
	if strings.Contains(fix, "`") || strings.Contains(fix, "https://") {
		return fix
	}
	return strings.TrimPrefix(fix+"; see `doproxy status`", "; ")
}

// ClusterName returns the cluster's name in a notification: the configured one or, in place of the default, that of its launch. An
// incident keeps the name that it started with, because pagers match its resolution by it.
func ClusterName(configured string, st *inventory.State, e inventory.Event) string {
	switch {
	case configured != "default":
		return configured
	case e.Parameters[condition.ParameterCondition] == "" && st.Machines != nil:
		return cmp.Or(st.Machines.Cluster, configured)
	}
	return cmp.Or(e.Parameters[condition.ParameterLaunchName], configured)
}

// summarize returns one condition for those of an incident.
func summarize(active []inventory.Condition) inventory.Condition {
	c := active[0]
	if more := len(active) - 1; more > 0 {
		c.Message += fmt.Sprintf(" (and %d more)", more)
	}
	return c
}

func startedEvent(i *inventory.Incident, id string, now time.Time) inventory.Event {
	e := webhook.IncidentEvent(i, id, now)
	if condition.Of(i.Condition.Type).Paging.NeedsAction {
		e.Parameters[condition.ParameterNeedsAction] = "true"
	}
	return e
}

func resolvedEvent(i *inventory.Incident, id string, now time.Time) inventory.Event {
	e := startedEvent(i, id, now)
	e.Type, e.Fix = condition.IncidentResolved, ""
	e.Message = fmt.Sprintf("resolved after %s, was: %s", max(0, now.Sub(i.Condition.Since)).Round(time.Second), e.Message)
	delete(e.Parameters, condition.ParameterNeedsAction)
	return e
}
