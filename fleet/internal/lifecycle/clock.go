package lifecycle

import (
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/inventory"
)

// correctTimestamps repairs timestamps from a clock that ran ahead, which would prolong the backoff and the hourly create count.
func correctTimestamps(p *draft.Proposal) {
	pool := p.Record()
	longest := time.Hour // the longest rate limit window
	if pool.Failures > 0 {
		longest = max(longest, p.View.Settings.RetryMax)
	}
	if most := p.View.Now.Add(longest); pool.RetryAt.After(most) {
		p.EditPool().RetryAt = p.View.Now.Add(p.View.Backoff(pool.Failures))
	}
	minute := p.View.Now.Truncate(time.Minute)
	ahead := 0
	var creates []inventory.Count
	for _, entry := range pool.Creates {
		if entry.Time.After(minute.Add(time.Minute)) {
			ahead += entry.N
		} else {
			creates = append(creates, entry)
		}
	}
	if ahead == 0 {
		return
	}
	if last := len(creates) - 1; last >= 0 && creates[last].Time.Equal(minute) {
		creates[last].N += ahead
	} else {
		creates = append(creates, inventory.Count{Time: minute, N: ahead})
	}
	p.EditPool().Creates = creates
}
