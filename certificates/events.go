package certificates

import (
	"slices"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// Types of events and conditions of the certificates that the cluster gets by itself. docs/events.md describes each.
const (
	EventIssued               = condition.HTTPSIssued
	EventRenewed              = condition.HTTPSRenewed
	EventAdded                = condition.HTTPSAdded
	EventRemoved              = condition.HTTPSRemoved
	EventRefused              = condition.HTTPSRefused
	EventElsewhere            = condition.HTTPSElsewhere
	EventEnding               = condition.HTTPSEnding
	EventWaiting              = condition.HTTPSWaiting
	EventAuthorityUnavailable = condition.HTTPSAuthorityUnavailable
	EventAccountLocked        = condition.HTTPSAccountLocked
	EventNotServed            = condition.HTTPSNotServed
	EventSelfSigned           = condition.HTTPSSelfSigned
	EventUncovered            = condition.HTTPSUncovered
	EventOriginExposed        = condition.HTTPSOriginExposed
	EventNoSettings           = condition.HTTPSNoSettings
	EventAccountReplaced      = condition.HTTPSAccountReplaced
	EventRevoked              = condition.HTTPSRevoked
	EventRevocationFailed     = condition.HTTPSRevocationFailed
)

// VerifyConditions are the conditions that mean that a name is served without a valid certificate, or that a certificate cannot be
// renewed. `doproxy verify` reports them. All are the leader's.
var VerifyConditions = slices.DeleteFunc(condition.With(condition.FailsVerify), func(t inventory.EventType) bool {
	return condition.Of(t).Family != condition.Certificate
})

// ParameterHost is the name that an event or a condition is about.
const ParameterHost = condition.ParameterHost

// EventParameters has the names of the parameters of each type that has some.
var EventParameters = condition.ParametersOf("https")
