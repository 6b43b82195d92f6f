package inventory

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// durationPart is one number with its unit, and blanks before and between them.
var durationPart = lazyregexp.New(`^\s*([0-9]+(?:\.[0-9]+)?)\s*([a-z]+)`)

// durationUnits are those that people write and time.ParseDuration does not know: what it calls each, and how many of these it is.
var durationUnits = map[string]struct {
	unit  string
	times int64
}{
	"ms": {"ms", 1}, "s": {"s", 1}, "sec": {"s", 1}, "secs": {"s", 1}, "second": {"s", 1}, "seconds": {"s", 1},
	"m": {"m", 1}, "min": {"m", 1}, "mins": {"m", 1}, "minute": {"m", 1}, "minutes": {"m", 1},
	"h": {"h", 1}, "hr": {"h", 1}, "hrs": {"h", 1}, "hour": {"h", 1}, "hours": {"h", 1},
	"d": {"h", 24}, "day": {"h", 24}, "days": {"h", 24}, "w": {"h", 7 * 24}, "week": {"h", 7 * 24}, "weeks": {"h", 7 * 24},
}

// ParseDuration reads how long something lasts as people write it: what time.ParseDuration reads, days and weeks, and units in words,
// such as 2w, 1d12h and "90 min". Months are of no certain length, and refused.
func ParseDuration(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	wrong := fmt.Errorf("%q is not a duration such as 30s, 1d12h or 2w", text)
	var sum time.Duration
	for rest := strings.ToLower(strings.TrimSpace(text)); ; {
		part := durationPart.FindStringSubmatch(rest)
		if part == nil {
			return 0, wrong
		}
		unit, isKnown := durationUnits[part[2]]
		d, err := time.ParseDuration(part[1] + unit.unit)
		if !isKnown || err != nil || int64(d) > (math.MaxInt64-int64(sum))/unit.times {
			return 0, wrong
		}
		sum += time.Duration(int64(d) * unit.times)
		if rest = rest[len(part[0]):]; rest == "" {
			break
		}
	}
	return sum, nil
}
