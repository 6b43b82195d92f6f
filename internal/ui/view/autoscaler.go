package view

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/fleet/autoscale"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

var measureUnits = map[string]string{
	autoscale.MetricRequests:    " requests/s",
	autoscale.MetricConcurrency: " concurrent requests",
	"cpu":                       " % CPU in total",
	"memory":                    " % memory in total",
}

// unitAmount writes so many ScalingDecision.unit: "7.7 vCPUs".
func unitAmount(x float64, unit string) string {
	one, many := autoscale.UnitNames(unit)
	if Amount(x) == "1" {
		many = one
	}
	return Amount(x) + " " + many
}

// highest is the measure that needs the most droplets; nil if none is known.
func highest(loads []*pb.ScalingLoad) (top *pb.ScalingLoad) {
	for _, l := range loads {
		if l.GetCapacity() > 0 && l.GetLoad() >= top.GetLoad() {
			top = l
		}
	}
	return top
}

// reasonText says why a size is wanted where that is not how high the load is.
func reasonText(d *pb.ScalingDecision) string {
	switch d.GetReason() {
	case autoscale.ReasonSteady:
		if isWithinTolerance(d) {
			return "within the tolerance"
		}
	case autoscale.ReasonStep:
		return "a scaling step adds droplets at this utilization"
	case autoscale.ReasonSeason:
		return "predicted from past load at this time of day and week"
	case autoscale.ReasonLowLoad:
		return "sized for the peak of the stabilization window, " + unitAmount(d.GetPeak(), d.GetUnit())
	case autoscale.ReasonStabilizing:
		return "waiting for the scale-in delay"
	case autoscale.ReasonIdle:
		return "no requests within the idle timeout"
	case autoscale.ReasonOnDemand:
		return "a request starts the pool"
	case autoscale.ReasonNoLoad:
		return "the load is unknown"
	case autoscale.ReasonNoMeasure:
		return "the baseline without schedules and overrides, because no load is measured"
	}
	return ""
}

// isWithinTolerance says whether a steady size is another than its need alone would lead to.
func isWithinTolerance(d *pb.ScalingDecision) bool {
	if d.GetUnit() != "" {
		return d.GetNeed() > float64(d.GetCapacity())
	}
	return d.GetNeed() > 0 && math.Ceil(d.GetNeed()-1e-9) != float64(d.GetWanted()) // the last droplet may stay without a load
}

// loadTexts say how much the load takes: "600 requests/s ÷ (100 × 0.78)" and "+1 for the trend over 74s". In a pool with variants
// they name the unit, since that is no number of droplets. The load is the one that the decision was made for, and not the latest sample.
func loadTexts(d *pb.ScalingDecision, target float64) (all []string) {
	isMixed := d.GetUnit() != ""
	if top := highest(d.GetLoads()); top != nil && d.GetReason() != autoscale.ReasonNoLoad {
		text := fmt.Sprintf("%s%s ÷ (%s × %s)", Amount(d.GetLoad()*top.GetCapacity()), measureUnits[top.GetMetric()],
			Amount(top.GetCapacity()), Amount(target))
		if isMixed {
			text += " = " + unitAmount(d.GetLoad()/target, d.GetUnit())
		}
		all = append(all, text)
	}
	switch d.GetReason() {
	case autoscale.ReasonTrend, autoscale.ReasonSteady, autoscale.ReasonStabilizing:
	default: // the forecast does not count
		return all
	}
	if more := math.Ceil(d.GetForecast()/target) - math.Ceil(d.GetLoad()/target); more > 0 {
		text := fmt.Sprintf("+%.0f", more)
		if isMixed {
			text = "+" + unitAmount(more, d.GetUnit())
		}
		all = append(all, fmt.Sprintf("%s for the trend over %s", text, Short(d.GetBoot().AsDuration())))
	}
	return all
}

// wantsText is the last decision and what it follows from: "recommends 9: 540 requests/s ÷ (100 × 0.78), +1
// for the trend over 74s; now 7, 1 booting".
func wantsText(d *pb.ScalingDecision, target float64) string {
	why := loadTexts(d, target)
	if text := reasonText(d); text != "" {
		why = append(why, text)
	}
	text := fmt.Sprintf("recommends %d", d.GetWanted())
	if d.GetUnit() != "" {
		text = "recommends " + Counted(d.GetWanted(), "droplet")
	}
	if len(why) > 0 {
		text += ": " + strings.Join(why, ", ")
	}
	text += fmt.Sprintf("; now %d", d.GetServing())
	if booting := d.GetSize() - d.GetServing(); booting > 0 {
		text += fmt.Sprintf(", %d booting", booting)
	}
	if d.GetUnit() != "" {
		text += ", with " + unitAmount(float64(d.GetCapacity()), d.GetUnit())
	}
	if d.GetLimitedBy() != "" && d.GetDesired() != d.GetWanted() {
		text += fmt.Sprintf("; limited to %d by %s", d.GetDesired(), d.GetLimitedBy())
	}
	if d.GetBlocked() != "" {
		text += "; scale-in blocked: " + strings.ReplaceAll(d.GetBlocked(), "_", " ")
	}
	return text
}

// OverrideText says what a size is kept at, until when, and who wants it.
func OverrideText(o *pb.SizeOverride) string {
	bound := "at least"
	if o.GetFixed() {
		bound = "exactly"
	}
	return fmt.Sprintf("%s %d until %s, by %s", bound, o.GetSize(), Stamp(o.GetExpireTime()), o.GetSource()) + inBrackets(o.GetReason())
}

// AutoscalerLine is what a pool's autoscaler does, in one line; empty if the pool has none.
func AutoscalerLine(p *pb.Pool) string {
	a := p.GetAutoscaling()
	if a == nil {
		return ""
	}
	parts := []string{"autoscaling " + modeWord(a.GetMode())}
	if d := p.GetScalingDecision(); d != nil {
		d = proto.CloneOf(d)
		d.Serving, d.Size = p.GetServing(), p.GetServing()+p.GetStarting() // since the decision, droplets have come to serve
		parts = append(parts, wantsText(d, targetOf(a)))
	}
	if text := nextDropletText(p.GetScalingDecision()); text != "" {
		parts = append(parts, "next droplet: "+text)
	}
	for _, o := range p.GetOverrides() {
		parts = append(parts, OverrideText(o))
	}
	return ID(p.GetName()) + ": " + strings.Join(parts, "; ")
}

// DatedAutoscalerLine is AutoscalerLine for a terminal, with the age of a load that is no longer current.
func DatedAutoscalerLine(now time.Time, p *pb.Pool) string {
	const current = 15 * time.Second
	d, text := p.GetScalingDecision(), AutoscalerLine(p)
	if loadTime(d) == "" || now.Sub(at(d.GetTime())) <= current {
		return text
	}
	return strings.Replace(text, "; recommends ", "; as of "+Since(now, d.GetTime())+" ago, recommends ", 1)
}

// loadTime dates a decision's load, which is stored only occasionally and may be far from the current one.
func loadTime(d *pb.ScalingDecision) string {
	if d.GetTime() == nil || highest(d.GetLoads()) == nil {
		return ""
	}
	return inBrackets("load at " + d.GetTime().AsTime().Format("15:04:05Z"))
}

func modeWord(m pb.AutoscalingMode) string { return string(api.ModeFromProto(m)) }

func targetOf(a *pb.Autoscaling) float64 {
	if a.GetTargetUtilization() > 0 {
		return a.GetTargetUtilization()
	}
	return autoscale.DefaultPolicy().TargetUtilization
}

// nextDropletText says of which variant the next droplet would be, and why; empty in a pool without variants.
func nextDropletText(d *pb.ScalingDecision) string {
	next := d.GetNextDroplet()
	if next.GetVariant() == "" {
		return next.GetReason()
	}
	return fmt.Sprintf("%s with %s, %s", next.GetVariant(), unitAmount(float64(next.GetCapacity()), d.GetUnit()), next.GetReason())
}

// SampleColumns are those of what each load balancer counts for a pool.
var SampleColumns = []Column[*pb.LoadSample]{
	id("Node", (*pb.LoadSample).GetNode),
	text("Requests/s", func(s *pb.LoadSample) string { return Amount(s.GetRate_10S()) }).right(),
	number("In flight", (*pb.LoadSample).GetInFlight),
	number("Queued", (*pb.LoadSample).GetQueued),
	{Head: "Response", Right: true, Cell: func(s *pb.LoadSample) Cell {
		return Cell{Text: s.GetResponseTime().AsDuration().Round(time.Millisecond).String()}
	}},
	moment("Age", (*pb.LoadSample).GetTime).right().spare(),
}

// ChangeColumns are those of what an autoscaler has changed.
var ChangeColumns = []Column[*pb.ScalingDecision]{
	{Head: "Changed", Cell: func(d *pb.ScalingDecision) Cell { return Cell{Time: at(d.GetTime()), Clock: true} }},
	text("Size", func(d *pb.ScalingDecision) string { return fmt.Sprintf("%d → %d", d.GetSize(), d.GetDesired()) }),
	text("Why", func(d *pb.ScalingDecision) string { return strings.ReplaceAll(d.GetReason(), "_", " ") }),
	text("Limited by", (*pb.ScalingDecision).GetLimitedBy),
}

// blockedSentences say why nothing is removed from a pool.
var blockedSentences = map[string]string{
	autoscale.BlockedMissingSample: "a load balancer is not reporting its load",
	autoscale.BlockedMissingMetric: "a load metric is unavailable",
	autoscale.BlockedNoRequests:    "clients are connected, but no request reaches any pool",
	autoscale.BlockedNewLeader:     "the leader has not collected enough load history",
	autoscale.BlockedHeld:          "the scale-in guard is blocking removals in this pool",
	autoscale.BlockedRestored:      "the store was restored from an older copy",
}

// AutoscalerText says in sentences what a pool's autoscaler does, and why; empty if the pool has none.
func AutoscalerText(p *pb.Pool) string {
	a, d := p.GetAutoscaling(), p.GetScalingDecision()
	switch mode := a.GetMode(); {
	case a == nil:
		return ""
	case mode == pb.AutoscalingMode_AUTOSCALING_MODE_OFF:
		return "The autoscaler is off."
	case d == nil:
		return "The autoscaler has not made a decision yet."
	}
	var all []string
	top, per := highest(d.GetLoads()), targetOf(a)
	if top != nil && d.GetReason() != autoscale.ReasonNoLoad {
		one, _ := autoscale.UnitNames(d.GetUnit())
		all = append(all, fmt.Sprintf("%s%s at a target of %s per %s needs %s", Amount(d.GetLoad()*top.GetCapacity()),
			measureUnits[top.GetMetric()], Amount(per*top.GetCapacity()), one, unitAmount(d.GetLoad()/per, d.GetUnit())))
	}
	if len(all) > 0 {
		all[0] += loadTime(d)
	}
	if why := reasonText(d); why != "" {
		all = append(all, why)
	}
	text := "The autoscaler recommends " + Counted(d.GetWanted(), "droplet")
	if len(all) > 0 {
		text += ": " + strings.Join(all, "; ")
	}
	text += "."
	if d.GetLimitedBy() != "" && d.GetDesired() != d.GetWanted() {
		text += fmt.Sprintf(" The %s limit changes that to %d.", strings.ReplaceAll(d.GetLimitedBy(), "_", " "), d.GetDesired())
	}
	if d.GetBlocked() != "" {
		text += " Scale-in is blocked: " + cmp.Or(blockedSentences[d.GetBlocked()], strings.ReplaceAll(d.GetBlocked(), "_", " ")) + "."
	}
	switch a.GetMode() {
	case pb.AutoscalingMode_AUTOSCALING_MODE_ON:
	case pb.AutoscalingMode_AUTOSCALING_MODE_OUT_ONLY:
		text += " The autoscaler only scales out."
	default:
		text += " Recommendations are not applied in this mode."
	}
	sentences := []string{text}
	for _, o := range p.GetOverrides() {
		sentences = append(sentences, "Override: "+OverrideText(o)+".")
	}
	return strings.Join(sentences, " ")
}
