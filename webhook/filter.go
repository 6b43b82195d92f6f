package webhook

import (
	"slices"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// Wants reports whether an event is sent to a webhook. Only other webhooks are told that one is failing.
func Wants(w *inventory.Webhook, e *inventory.Event) bool {
	kind := subjectType(e)
	switch {
	case kind == condition.WebhookTest: // its receiver has it already
		return false
	case !matchesTypes(w, e), len(w.Pools) > 0 && !slices.Contains(w.Pools, e.Pool),
		kind == condition.WebhookFailing && e.Parameters[condition.ParameterWebhook] == w.Name:
		return false
	case w.Incidents != "":
		return isIncident(e) && condition.ParseSeverity(e.Parameters[condition.ParameterSeverity]) >= condition.ParseSeverity(w.Incidents)
	case isIncident(e):
		return w.NeedsAction && e.Parameters[condition.ParameterNeedsAction] != ""
	}
	return !w.NeedsAction || e.Fix != ""
}

// matchesTypes follows an outage from one form to the other. The change is news only to a webhook that did not get the first form, and to
// Alertmanager, which routes by the form.
func matchesTypes(w *inventory.Webhook, e *inventory.Event) bool {
	isMatch := subjectType(e).IsAmong(w.Types)
	beganAs := inventory.EventType(e.Parameters[condition.ParameterBeganAs])
	became := inventory.EventType(e.Parameters[condition.ParameterBecame])
	switch {
	case !isIncident(e):
		return isMatch
	case beganAs != "":
		return isMatch && (w.Format == inventory.FormatAlertmanager || !beganAs.IsAmong(w.Types))
	}
	return isMatch || became != "" && became.IsAmong(w.Types)
}

// GetsCritical reports whether a webhook is sent the incidents of any critical condition.
func GetsCritical(w *inventory.Webhook) bool {
	if w.Incidents == "" && !w.NeedsAction {
		return false
	}
	return slices.ContainsFunc(condition.Types(), func(name string) bool {
		kind := inventory.EventType(name)
		return condition.SeverityOf(kind) == condition.Critical && kind.IsAmong(w.Types)
	})
}

// IgnoresNeedlessResolutions reports whether a webhook's receiver shows nothing for the resolution of an alert that is not open.
func IgnoresNeedlessResolutions(w *inventory.Webhook) bool {
	return w.Format == inventory.FormatPagerDuty || w.Format == inventory.FormatAlertmanager
}

func isIncident(e *inventory.Event) bool {
	return e.Type == condition.IncidentStarted || e.Type == condition.IncidentResolved
}

// subjectType returns the type of an incident's condition, or of any other event.
func subjectType(e *inventory.Event) inventory.EventType {
	if isIncident(e) {
		return inventory.EventType(e.Parameters[condition.ParameterCondition])
	}
	return e.Type
}
