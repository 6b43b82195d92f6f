package webhook

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/problem"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
)

// parameterKeys has the keys of a group's incidents, separated by spaces.
const parameterKeys = "keys"

const (
	// groupWait is how long an incident waits for others to join its notification.
	groupWait = 10 * time.Second
	// refreshInterval is how often Alertmanager gets the open incidents again, because it forgets them when it restarts.
	refreshInterval = time.Minute
)

// IncidentEvent returns the event that announces an incident.
func IncidentEvent(i *inventory.Incident, id string, now time.Time) inventory.Event {
	c := i.Condition
	e := inventory.Event{ID: id, Time: now.UTC(), Type: condition.IncidentStarted, Pool: c.Pool, Droplet: c.Droplet, Node: c.Node,
		Message: c.Message, Fix: c.Fix, Parameters: map[string]string{}}
	maps.Copy(e.Parameters, c.Parameters)
	e.Parameters[condition.ParameterKey] = c.Key
	e.Parameters[condition.ParameterCondition] = string(c.Type)
	e.Parameters[condition.ParameterSeverity] = i.Severity
	e.Parameters[condition.ParameterSince] = c.Since.Format(time.RFC3339)
	if i.Became != "" {
		e.Parameters[condition.ParameterBecame] = string(i.Became)
	}
	return e
}

func (o *outbox) isGrouping() bool {
	return o.webhook.Group || o.webhook.Incidents != "" && o.format().isGrouping
}

// groupIncidents returns one message for the first incident and those like it. A start and a resolution never overtake each other.
func (o *outbox) groupIncidents(st *inventory.State, waiting []inventory.Event) (m message) {
	if waiting[0].Type == condition.IncidentResolved && !o.format().isChat {
		return o.resolveAlerts(waiting[0])
	}
	if first := waiting[0]; o.joinsOutage(first) {
		return message{ids: []string{first.ID}, withheld: []string{first.Parameters[condition.ParameterKey]}}
	}
	var group []inventory.Event
	for _, e := range waiting {
		if e.Type != waiting[0].Type {
			break
		}
		if !canShareAlert(e, waiting[0]) || o.joinsOutage(e) {
			continue
		}
		group = append(group, e)
		slices.SortStableFunc(group, func(a, b inventory.Event) int { return problem.CompareWorkersLast(st, a.Pool, b.Pool) })
		merged := merge(group)
		if len(group) > 1 && chatSize(merged.Message) > o.textLimit() {
			break
		}
		m.events, m.ids = []inventory.Event{merged}, append(m.ids, e.ID)
		m.announced = append(m.announced, e.Parameters[condition.ParameterKey])
	}
	if !o.format().isChat {
		e := &m.events[0]
		key := e.Parameters[condition.ParameterKey]
		keys := strings.Fields(cmp.Or(e.Parameters[parameterKeys], key))
		if o.alerts[key] != nil { // the pager would add it to the open alert without notifying
			key += "/" + m.ids[0]
		}
		*e, m.alerts = withParameter(*e, condition.ParameterKey, key), map[string][]string{key: keys}
	}
	return m
}

// canShareAlert reports whether two incidents are equally severe, and whether either one's resolution would name the same alert.
func canShareAlert(a, b inventory.Event) bool {
	isSame := func(name string) bool { return a.Parameters[name] == b.Parameters[name] }
	return isSame(condition.ParameterSeverity) && isSame(condition.ParameterClusterUID)
}

// resolveAlerts removes an incident from its alerts, and resolves those that have no other.
func (o *outbox) resolveAlerts(e inventory.Event) message {
	m, key := message{ids: []string{e.ID}, alerts: map[string][]string{}}, e.Parameters[condition.ParameterKey]
	for alert, keys := range lists.ByKey(o.alerts) {
		if slices.Contains(keys, key) {
			if m.alerts[alert] = slices.DeleteFunc(slices.Clone(keys), func(k string) bool { return k == key }); len(m.alerts[alert]) == 0 {
				resolved := withParameter(e, condition.ParameterKey, alert)
				resolved.ID += fmt.Sprint("-", len(m.events))
				m.events = append(m.events, resolved)
			}
		}
	}
	mayHaveLostAlert := len(m.alerts) == 0 && o.alerts[key] == nil
	if mayHaveLostAlert && !slices.Contains(o.unannounced, key) {
		m.events = []inventory.Event{e}
	}
	return m
}

// merge returns the first event of a group, with a message that has one line for each distinct problem.
func merge(group []inventory.Event) inventory.Event {
	if len(group) == 1 {
		return group[0]
	}
	var keys []string
	var distinct []inventory.Event
	subjects := map[string][]string{}
	for _, e := range group {
		if subjects[e.Message] == nil {
			distinct = append(distinct, e)
		}
		keys, subjects[e.Message] = append(keys, e.Parameters[condition.ParameterKey]), append(subjects[e.Message], cmp.Or(e.Pool, e.Node))
	}
	merged := withParameter(group[0], parameterKeys, strings.Join(keys, " "))
	merged.ID += fmt.Sprint("-", len(group))
	merged.Message = fmt.Sprintf("%d incidents %s:", len(group), strings.TrimPrefix(string(merged.Type), "incident."))
	for _, e := range distinct {
		e.Droplet, e.Pool = "", prose.List(subjects[e.Message], 10)
		merged.Message += "\n" + lineOf(e)
	}
	return merged
}

func withParameter(e inventory.Event, name, value string) inventory.Event {
	e.Parameters = maps.Clone(e.Parameters)
	e.Parameters[name] = value
	return e
}

// nextRefresh returns the next open incident to repeat, if one is due.
func (o *outbox) nextRefresh(st *inventory.State, now time.Time) (m message) {
	if len(o.stale) == 0 && !now.Before(o.refreshAt) {
		o.stale, o.refreshAt = slices.Sorted(st.Incidents.Keys()), now.Add(refreshInterval)
	}
	for ; len(o.stale) > 0 && m.events == nil; o.stale = o.stale[1:] {
		if i := st.Incidents.Get(o.stale[0]); i != nil {
			if e := IncidentEvent(i, i.ID, now); Wants(&o.webhook, &e) {
				m.events = []inventory.Event{e}
			}
		}
	}
	return m
}
