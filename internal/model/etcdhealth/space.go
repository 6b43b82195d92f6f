package etcdhealth

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// CompactionFlag keeps etcd's database from growing with every write.
const CompactionFlag = "--auto-compaction-retention=1h"

const (
	// defaultQuota is etcd's own default, which is assumed for a member that reports none.
	defaultQuota = 2 << 30
	// A database is reported from warningShare of its quota, or from warningDays before it would be full.
	warningShare = 0.8
	warningDays  = 7
	// growthPeriod exceeds the two hours for which a new database grows despite CompactionFlag.
	growthPeriod = 3 * time.Hour
)

// space follows the fullest database, because one member's alarm stops all writes.
type space struct {
	fullest Member
	since   time.Time // when it was first found to be filling, or zero

	periodStart time.Time
	periodSize  int64
	// growth has the bytes per day in the last two periods. The lower counts, so that one burst is not a trend.
	growth [2]float64
}

func quotaOf(m Member) int64 { return cmp.Or(m.Quota, defaultQuota) }

func usedShare(m Member) float64 { return float64(m.Size) / float64(quotaOf(m)) }

func (s *space) observe(status Status, now time.Time) {
	var fullest Member
	for _, m := range status.Members {
		if usedShare(m) > usedShare(fullest) {
			fullest = m
		}
	}
	if fullest.Size == 0 {
		return // the last known size stays
	}

	s.fullest = fullest
	s.measureGrowth(now)
	if usedShare(fullest) >= warningShare || s.daysLeft() <= warningDays {
		s.since = cmp.Or(s.since, now)
	} else {
		s.since = time.Time{}
	}
}

func (s *space) measureGrowth(now time.Time) {
	elapsed := now.Sub(s.periodStart)
	wasDefragmented := s.fullest.Size < s.periodSize/2
	switch {
	case s.periodStart.IsZero(), wasDefragmented:
		s.growth = [2]float64{}
	case elapsed >= growthPeriod:
		s.growth = [2]float64{s.growth[1], float64(s.fullest.Size-s.periodSize) / elapsed.Hours() * 24}
	default:
		return
	}
	s.periodStart = now
	s.periodSize = s.fullest.Size
}

// daysLeft is infinite for a database that is not known to grow.
func (s *space) daysLeft() float64 {
	growth := min(s.growth[0], s.growth[1])
	if growth <= 0 {
		return math.Inf(1)
	}
	return float64(quotaOf(s.fullest)-s.fullest.Size) / growth
}

func (s *space) conditions(fix string) []inventory.Condition {
	if s.since.IsZero() {
		return nil
	}

	quota := "its quota"
	if s.fullest.Quota == 0 {
		quota = "an assumed quota"
	}
	message := fmt.Sprintf("etcd's database is at %.0f%% of %s of %s",
		100*usedShare(s.fullest), quota, humanize.IBytes(uint64(quotaOf(s.fullest))))
	if days := s.daysLeft(); days > 0 && days <= warningDays {
		message += ", and will be full within " + prose.Count(int(math.Ceil(days)), "day") + " at this rate"
	}
	return []inventory.Condition{{
		Key: string(condition.StoreFilling), Type: condition.StoreFilling, Since: timing.Stamp(s.since),
		Message: message + "; a full etcd stops scaling and failover",
		Fix:     fix,
	}}
}
