package restart

import "github.com/doproxy/doproxy/internal/model/condition"

// EventAbsent is the type of a condition. docs/events.md describes it.
const EventAbsent = condition.NodeAbsent
