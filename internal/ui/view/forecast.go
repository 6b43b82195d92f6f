package view

import (
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/prose"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// ForecastText is what would come of a request, a sentence a line; empty if the node did not tell.
func ForecastText(f *pb.Forecast) string {
	if f == nil {
		return ""
	}
	var lines []string
	say := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	deletes := slices.DeleteFunc(slices.Clone(f.GetDeletes()), func(name string) bool { return slices.Contains(f.GetDrains(), name) })
	rollout := f.GetRollout()
	hasRollout := rollout.GetReplaces()+rollout.GetProtected() > 0
	if len(f.GetCreates())+len(f.GetDrains())+len(deletes) == 0 && !hasRollout {
		say("Would not create or delete any droplets.")
	}
	for _, part := range []struct {
		verb  string
		names []string
	}{{"create", f.GetCreates()}, {"drain and delete", f.GetDrains()}, {"delete", deletes}} {
		if len(part.names) > 0 {
			say("Would %s %s.", part.verb, Few(IDs(part.names)))
		}
	}
	if hasRollout {
		lines = append(lines, rolloutForecast(rollout, false)...)
	}
	lines = append(lines, variantForecast(f)...)
	say("%s", forecastCost(f))
	if text := autoscalerForecast(f.GetAutoscaler()); text != "" {
		say("%s", text)
	}
	if sizes := f.GetUnpricedSizes(); len(sizes) > 0 {
		say("Not included: %s (price unknown).", strings.Join(sizes, ", "))
	}
	for _, c := range f.GetConditions() {
		if !isCostUnknown(c) {
			say("Blocked: %s", WithFix(c.GetMessage(), c.GetFix()))
		}
	}
	return strings.Join(lines, "\n") + "\n"
}

func isCostUnknown(c *pb.Condition) bool { return c.GetType() == string(condition.ForecastCostUnknown) }

func forecastCost(f *pb.Forecast) string {
	if slices.ContainsFunc(f.GetConditions(), isCostUnknown) {
		return "Cost: not known until the droplets are imported."
	}
	return CostText(f.GetCostHourlyBeforeMicros(), f.GetCostHourlyAfterMicros())
}

// CostText is the cost an hour, before and after.
func CostText(before, after int64) string {
	change, sign := after-before, "+"
	if isSmall(change) {
		return fmt.Sprintf("Cost: %s an hour, unchanged.", Money(after))
	}
	if change < 0 {
		sign, change = "-", -change
	}
	return fmt.Sprintf("Cost: %s → %s an hour (%s%s, about %[3]s%[5]s a month).", Money(before), Money(after), sign, Money(change),
		Monthly(change))
}

// isSmall says whether an amount is less than Money shows.
func isSmall(micros int64) bool { return -50 < micros && micros < 50 }

// RolloutForecastText is what a rollout would do, a sentence a line; empty if there is no forecast.
func RolloutForecastText(f *pb.RolloutForecast) string {
	if f == nil {
		return ""
	}
	return strings.Join(rolloutForecast(f, true), "\n") + "\n"
}

func rolloutForecast(f *pb.RolloutForecast, withChange bool) []string {
	kept := ""
	if n := f.GetProtected(); n > 0 {
		kept = fmt.Sprintf(" %s protected and would %s.", prose.CountAs(n, "droplet is", "droplets are"), keepTemplate(n, "keep"))
	}
	if f.GetReplaces() == 0 {
		return []string{"Would not replace any droplets." + kept}
	}
	text := fmt.Sprintf("Would replace %s, at most %d at a time", Counted(f.GetReplaces(), "droplet"), f.GetAtOnce())
	if f.GetCanaries() > 0 {
		text += fmt.Sprintf(", after a canary of %d", f.GetCanaries())
	}
	text += "." + kept
	switch f.GetPauseReason() {
	case "":
	case PausedManualStart:
		text += " Start it with `doproxy rollout resume`."
	default:
		text += " The rollout is paused; continue it with `doproxy rollout resume`."
	}
	var costs []string
	if surge := f.GetCostHourlySurgeMicros(); surge > 0 {
		costs = append(costs, "up to "+Money(surge)+" an hour more while it runs")
	}
	if change := f.GetCostHourlyChangeMicros(); withChange && !isSmall(change) { // otherwise it is in the cost of all
		more := " an hour more afterwards"
		if change < 0 {
			change, more = -change, " an hour less afterwards"
		}
		costs = append(costs, Money(change)+more)
	}
	if len(costs) == 0 {
		return []string{text}
	}
	return []string{text, "The rollout costs " + strings.Join(costs, ", and ") + "."}
}

// keepTemplate says what so many protected droplets do, with a verb such as "keep" or "keeps".
func keepTemplate(n int32, verb string) string {
	if n == 1 {
		return verb + " its old template"
	}
	return "keep their old template"
}

// variantForecast says of which variants new droplets would be, what each costs and why, a line each.
func variantForecast(f *pb.Forecast) (lines []string) {
	if len(f.GetVariants()) > 0 && f.GetRollout() != nil && f.GetRollout().GetReplaces() == 0 {
		lines = append(lines, "Would not replace any droplets: the template change affects only new droplets and HAProxy weights.")
	}
	for _, v := range f.GetVariants() {
		n := v.GetCreates() + v.GetReplacements()
		if n == 0 {
			continue
		}
		price := "price unknown"
		if v.GetPriceHourlyMicros() > 0 {
			price = Money(v.GetPriceHourlyMicros()) + " an hour each"
		}
		lines = append(lines, fmt.Sprintf("Variant %s: %s, %s%s.", v.GetName(), Counted(n, "new droplet"), price, inBrackets(v.GetReason())))
	}
	return lines
}

// autoscalerForecast is what a pool's autoscaler would do after a request.
func autoscalerForecast(f *pb.AutoscalerForecast) string {
	if f == nil {
		return ""
	}
	text := "Autoscaling is " + modeWord(f.GetMode()) + "."
	if f.Desired != nil {
		text += " At the current load the pool would have " + Counted(f.GetDesired(), "droplet") + "."
	}
	if f.GetCostHourlyMaxMicros() > 0 {
		text += " At its maximum size the pool costs " + Money(f.GetCostHourlyMaxMicros()) + " an hour."
	}
	return text
}
