package webhook

import "github.com/doproxy/doproxy/internal/model/condition"

// Types of events and conditions of webhooks. docs/events.md describes each.
const (
	EventFailing          = condition.WebhookFailing
	EventDropped          = condition.WebhookDropped
	EventIncidentStarted  = condition.IncidentStarted
	EventIncidentResolved = condition.IncidentResolved
	EventTest             = condition.WebhookTest
)

// Names of parameters: the webhook's, and how many events were dropped.
const (
	ParameterWebhook = condition.ParameterWebhook
	ParameterCount   = condition.ParameterCount
)

// Parameters of incidents, in addition to those of their conditions.
const (
	ParameterKey         = condition.ParameterKey       // pairs the start with the resolution
	ParameterCondition   = condition.ParameterCondition // the condition's type
	ParameterSeverity    = condition.ParameterSeverity
	ParameterNeedsAction = condition.ParameterNeedsAction // present if webhooks with needs_action get it
	ParameterSince       = condition.ParameterSince       // RFC 3339
	ParameterLaunchName  = condition.ParameterLaunchName  // present if the cluster manages its load balancers
	ParameterClusterUID  = condition.ParameterClusterUID  // absent if the incident began while a node ran an earlier version
	ParameterBecame      = condition.ParameterBecame      // the other condition that an outage has turned into
	ParameterBeganAs     = condition.ParameterBeganAs     // present if the event announces that change
	ParameterKeys        = "keys"                         // of a group's incidents, separated by spaces
)

// EventParameters has the names of the parameters of each type that has some.
var EventParameters = condition.ParametersOf("webhook", "incident")
