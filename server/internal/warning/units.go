package warning

import (
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/doproxy/doproxy/fleet/autoscale"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// changedUnits warns of autoscaling targets that keep their value while the template changes their unit: droplet, vCPU or capacity.
func changedUnits(st *inventory.State, before, next *inventory.Pool) (all []*pb.PoolWarning) {
	if before == nil || before.Autoscaling == nil || next.Autoscaling == nil {
		return nil
	}
	was, is := before.Template.LoadUnit(), next.Template.LoadUnit()
	if was == is {
		return nil
	}
	size, ratio := unitRatio(st, &before.Template, &next.Template)
	check := func(field string, old, value float64) {
		if value == 0 || value != old || ratio == 1 {
			return
		}
		oneBefore, _ := autoscale.UnitNames(was)
		one, _ := autoscale.UnitNames(is)
		message := fmt.Sprintf("%s now applies per %s instead of per %s", formatNumber(value), one, oneBefore)
		if ratio > 0 {
			message += fmt.Sprintf(": for droplets of size %s, the equivalent value is %s", size, formatNumber(rounded(value*ratio)))
		}
		all = append(all, &pb.PoolWarning{Field: "autoscaling." + field, Message: message})
	}
	a, b := before.Autoscaling, next.Autoscaling
	check("requests_per_second", a.RequestsPerSecond, b.RequestsPerSecond)
	check("concurrency", a.Concurrency, b.Concurrency)
	for i, m := range b.Metrics {
		if (m.Type == inventory.MetricLoad || m.Type == inventory.MetricPrometheus) && slices.Contains(a.Metrics, m) {
			check(fmt.Sprintf("metrics[%d].target", i), m.Target, m.Target)
		}
	}
	return all
}

// unitRatio returns the factor from the old unit to the new one, using a size for which both are known. It is zero without such a
// size.
func unitRatio(st *inventory.State, before, next *inventory.Template) (size string, ratio float64) {
	for _, v := range slices.Concat(before.Resolve(), next.Resolve()) {
		if old, now := unitsOf(st, before, v.Size), unitsOf(st, next, v.Size); old > 0 && now > 0 {
			return v.Size, float64(old) / float64(now)
		}
	}
	return "", 0
}

// unitsOf returns the load units of a droplet size under a template, or zero if they are unknown.
func unitsOf(st *inventory.State, t *inventory.Template, size string) int {
	switch t.LoadUnit() {
	case "":
		return 1
	case inventory.UnitCapacity:
		variants := t.Resolve()
		if i := slices.IndexFunc(variants, func(v inventory.Variant) bool { return v.Size == size }); i >= 0 {
			return variants[i].Capacity
		}
		return 0
	}
	if st.Report == nil {
		return 0
	}
	return st.Report.VCPUs[size]
}

// formatNumber writes a number without an exponent.
func formatNumber(x float64) string { return strconv.FormatFloat(x, 'f', -1, 64) }

// rounded returns a number with four significant digits.
func rounded(x float64) float64 {
	digits := math.Pow10(3 - int(math.Floor(math.Log10(x))))
	return math.Round(x*digits) / digits
}
