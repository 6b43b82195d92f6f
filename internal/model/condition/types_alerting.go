package condition

import "github.com/doproxy/doproxy/inventory"

// Types about incidents, webhooks and silences.
const (
	Silenced         inventory.EventType = "alerts.silenced"
	HeartbeatFailing inventory.EventType = "heartbeat.failing"
	WebhookFailing   inventory.EventType = "webhook.failing"

	IncidentResolved inventory.EventType = "incident.resolved"
	IncidentStarted  inventory.EventType = "incident.started"
	WebhookDropped   inventory.EventType = "webhook.dropped"
	WebhookTest      inventory.EventType = "webhook.test"
)

var alertingTypes = []Entry{
	{
		Type: Silenced, Kind: EventAndCondition, Severity: Info,
		Meaning: "The incidents of a pool or node are muted. The event is also recorded when a silence is deleted.",
		Fix:     noFix,
		Paging:  Paging{Never: true},
	},
	{
		Type: HeartbeatFailing, Kind: Condition, Severity: Warning, Tone: Failure,
		Meaning: "Requests to notifications.heartbeat_url fail.",
		Fix:     "Check the URL.",
	},
	{
		Type: WebhookFailing, Kind: Condition, Severity: Warning, Tone: Failure,
		Meaning:    "Webhook delivery is failing. Events are queued for a day.",
		Fix:        "Check the receiver with doproxy webhook test NAME.",
		Parameters: []string{ParameterWebhook},
	},

	{
		Type: IncidentResolved, Kind: Event, Tone: Success,
		Meaning: "An incident's condition has cleared. It has the same key.",
		Parameters: []string{
			ParameterKey, ParameterCondition, ParameterSeverity, ParameterSince, ParameterLaunchName, ParameterClusterUID,
			ParameterBecame,
		},
	},
	{
		Type: IncidentStarted, Kind: Event, Tone: Failure,
		Meaning: "A condition has lasted long enough to notify a webhook.",
		Parameters: []string{
			ParameterKey, ParameterCondition, ParameterSeverity, ParameterNeedsAction, ParameterSince,
			ParameterLaunchName, ParameterClusterUID, ParameterBecame, ParameterBeganAs,
		},
	},
	{
		Type: WebhookDropped, Kind: Event, Tone: Caution,
		Meaning:    "Delivery resumes after expired or rejected events were dropped.",
		Parameters: []string{ParameterWebhook, ParameterCount},
	},
	{
		Type: WebhookTest, Kind: Event,
		Meaning:    "Sent by doproxy webhook test, and recorded if a failing webhook accepts it.",
		Parameters: []string{ParameterWebhook},
	},
}
