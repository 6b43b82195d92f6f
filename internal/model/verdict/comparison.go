package verdict

import (
	"time"

	"github.com/doproxy/doproxy/fleet/analysis"
	"github.com/doproxy/doproxy/inventory"
)

// Comparison accumulates the nodes' samples for one generation of servers, the subject, and for all others, the baseline.
// Its JSON extends that of its history.
type Comparison struct {
	analysis.History
	Subject  Window `json:"subject,omitempty"`
	Baseline Window `json:"baseline,omitempty"`
	// SubjectDepartures and BaselineDepartures also have the abandoned requests, and only those as their failures.
	SubjectDepartures  Window `json:"-"`
	BaselineDepartures Window `json:"-"`
}

// Begin returns a comparison that begins now. subject is a key of inventory.PoolSample.Generations.
func Begin(now time.Time, subject int64) Comparison {
	return Comparison{History: analysis.Begin(now, subject)}
}

// Observe returns the comparison with the latest sample of each node, by the node's name. See analysis.History.Observe.
func (c Comparison) Observe(now time.Time, samples map[string]inventory.PoolSample) Comparison {
	next := c.History.Observe(now, samples)
	return Comparison{
		History:  next,
		Subject:  c.Subject.Add(now, Count(next.Canary).Since(Count(c.Canary))),
		Baseline: c.Baseline.Add(now, Count(next.Stable).Since(Count(c.Stable))),

		SubjectDepartures:  c.SubjectDepartures.Add(now, countDepartures(next.Canary).Since(countDepartures(c.Canary))),
		BaselineDepartures: c.BaselineDepartures.Add(now, countDepartures(next.Stable).Since(countDepartures(c.Stable))),
	}
}

func countDepartures(s inventory.GenerationSample) Counts {
	return Counts{Requests: Count(s).Requests + s.Abandoned, Failures: s.Abandoned}
}
