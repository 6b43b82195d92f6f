package preflight

import "github.com/doproxy/doproxy/internal/model/condition"

// These are the types of the events and conditions of the checks. docs/events.md describes them.
const (
	EventTemplateUnusable    = condition.TemplateUnusable
	EventTemplateUnreachable = condition.TemplateUnreachable
)

// ParameterField is the field to change, as doproxy.yml names it.
const ParameterField = condition.ParameterField

// EventParameters has the names of the parameters of each type that has some.
var EventParameters = condition.ParametersOf("template")
