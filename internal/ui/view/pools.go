package view

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/internal/model/condition"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// PoolState says how a pool's size is now.
func PoolState(p *pb.Pool) Cell {
	healthy := max(0, p.GetServing()-p.GetUnhealthy())
	c := Cell{Text: fmt.Sprintf("%s of %s serving", Number(int64(healthy)), Count(PoolSize(p), ServerNoun(p))), Tone: Good}
	if healthy > PoolSize(p) {
		c.Text = Count(healthy, "droplet") + " serving, " + Number(int64(p.GetDesired())) + " desired"
	}
	switch problem := p.GetTrafficProblem(); {
	case problem != nil:
		if note := condition.Of(problem.GetType()).StateNote; note != "" {
			c.Text += ", " + note
		}
		c.Tone = severityTone(problem)
	case p.GetUnhealthy() > 0:
		c.Tone = Bad
	case healthy < p.GetDesired() && p.GetCreateBackoff().GetMessage() != "":
		c.Tone = Warn
	case healthy < p.GetDesired() || p.GetStarting()+p.GetLeaving() > 0:
		c.Tone = Busy
	}
	return c
}

// PoolColumns are those of pools.
var PoolColumns = []Column[*pb.Pool]{
	id("Pool", (*pb.Pool).GetName),
	{Head: "State", Cell: PoolState},
	some("Starting", (*pb.Pool).GetStarting).spare(),
	some("Leaving", (*pb.Pool).GetLeaving).spare(),
	some("Protected", (*pb.Pool).GetProtected).spare(),
	text("Bounds", func(p *pb.Pool) string { return ifManaged(p, fmt.Sprintf("%d–%d", p.GetMin(), p.GetMax())) }).spare(),
	text("Cost", func(p *pb.Pool) string { return ifManaged(p, Hourly(p.GetCostHourlyMicros())) }).spare(),
	text("Region", func(p *pb.Pool) string { return fieldOf(p.GetTemplate(), made.GetRegion) }).spare(),
	text("Size", func(p *pb.Pool) string { return fieldOf(p.GetTemplate(), made.GetSize) }).spare(),
}

// healthyOf says how many of the droplets that are to serve do: "6 of 7"; empty if all do.
func healthyOf(p *pb.Pool) string {
	if p.GetUnhealthy() <= 0 {
		return ""
	}
	return fmt.Sprintf("%d of %d", max(0, p.GetServing()-p.GetUnhealthy()), p.GetServing())
}

// PoolNotes say in a line each what goes on in a pool: its variants, its autoscaler, its rollout, and its limit of connections. shown are
// the conditions beside it.
func PoolNotes(now time.Time, p *pb.Pool, shown []*pb.Condition) string {
	return poolNotes(now, p, shown, DatedAutoscalerLine(now, p), rolloutNote(p)) + lines(keptLine(now, p))
}

// PoolActivity has the notes of PoolNotes that change over time.
func PoolActivity(now time.Time, p *pb.Pool) string {
	return lines(DatedAutoscalerLine(now, p), rolloutNote(p), keptLine(now, p))
}

// keptLine describes the droplets that a rollback could restore. It is empty without any.
func keptLine(now time.Time, p *pb.Pool) string {
	if p.GetKept() == 0 {
		return ""
	}
	purpose := "`doproxy rollback " + ID(p.GetName()) + "`"
	if source := p.GetTemplate().GetContainer().GetFrom(); source != "" {
		purpose = "a rollback (`doproxy rollback " + ID(source) + "` undoes a deploy)"
	}
	return fmt.Sprintf("%s: keeps %s of the previous release for %s, for %s", ID(p.GetName()),
		Count(p.GetKept(), "droplet"), Short(max(0, at(p.GetKeptExpireTime()).Sub(now))), purpose)
}

func poolNotes(now time.Time, p *pb.Pool, shown []*pb.Condition, autoscaler, rollout string) string {
	return lines(imageLine(p), variantsLine(now, p, shown), autoscaler, rollout, connectionsLine(p))
}

// connectionsLine says what a limit of connections comes to; empty without one.
func connectionsLine(p *pb.Pool) string {
	if p.GetMaxConnectionsTotal() == 0 {
		return ""
	}
	return fmt.Sprintf("%s: each droplet gets at most %d connections per load balancer, %d in all", ID(p.GetName()),
		p.GetBackend().GetMaxConnections(), p.GetMaxConnectionsTotal())
}

// poolStatusLine is a pool as `status` has it for programs, and its notes.
func poolStatusLine(now time.Time, p *pb.Pool, shown []*pb.Condition) string {
	stop, failures := p.GetCreateBackoff().GetStopTime(), any("")
	if stop != nil {
		failures = p.GetCreateBackoff().GetFailures()
	}
	return line("pool: "+ID(p.GetName()), "wanted", PoolSize(p), "serving", p.GetServing(), "healthy", healthyOf(p), "starting",
		p.GetStarting(), "leaving", p.GetLeaving(), "min", p.GetMin(), "max", p.GetMax(), "protected", positive(p.GetProtected()),
		"held back", backoffReason(now, p), "stopped since", stampIf(stop), "failures", failures, "rewound since", stampIf(p.GetRestoreTime())) +
		Each([][2]string{{"autoscaler", AutoscalerLine(p)}, {"variants", variantsLine(now, p, shown)}, {"droplets", rolloutLine(p)},
			{"connections", connectionsLine(p)}, {"container", imageLine(p)}, {"kept", keptLine(now, p)}}, func(note [2]string) string {
			if note[1] == "" {
				return ""
			}
			return note[0] + ": " + note[1] + "\n"
		})
}

// PoolLine is a pool as `pools` has it for programs, and lines for what goes on in it.
func PoolLine(now time.Time, p *pb.Pool) string {
	if p.GetMembers() != nil {
		return memberPoolLine(p)
	}
	t, healthy := p.GetTemplate(), healthyOf(p)
	if healthy != "" {
		healthy = ", healthy " + healthy
	}
	text := fmt.Sprintf("%s: wanted %d, serving %d%s, starting %d, leaving %d, min %d, max %d, region %s, size %s, image %s, cost %s\n",
		ID(p.GetName()), p.GetDesired(), p.GetServing(), healthy, p.GetStarting(), p.GetLeaving(), p.GetMin(), p.GetMax(),
		fieldOf(t, made.GetRegion), fieldOf(t, made.GetSize), fieldOf(t, made.GetImage), Hourly(p.GetCostHourlyMicros())) +
		poolNotes(now, p, nil, AutoscalerLine(p), rolloutLine(p))
	if reason := backoffReason(now, p); reason != "" && p.GetCreateBackoff().GetStopTime() == nil {
		text += ID(p.GetName()) + ": creates are held back: " + reason + "\n"
		p = proto.CloneOf(p)
		p.CreateBackoff = nil
	}
	return text + lines(HeldLines(now, p)...)
}

// HeldLines are what holds a pool up, as programs read it; none if nothing does.
func HeldLines(now time.Time, p *pb.Pool) (all []string) {
	name, stop := ID(p.GetName()), p.GetCreateBackoff().GetStopTime()
	if pause := p.GetPause(); pause != nil {
		all = append(all, fmt.Sprintf("%s is paused for %s%s: nothing changes for it at DigitalOcean until `doproxy resume %s`", name,
			Since(now, pause.GetStartTime()), inBrackets(pause.GetReason()), name))
	}
	if reason := backoffReason(now, p); stop != nil {
		all = append(all, fmt.Sprintf("%s stopped creating droplets %s ago: %s", name, Since(now, stop), reason))
	} else if reason != "" {
		all = append(all, fmt.Sprintf("droplet creation in %s is delayed: %s", name, reason))
	}
	if p.GetRestoreTime() != nil {
		all = append(all, fmt.Sprintf("%s: the pool's record is older than its droplets (detected %s ago): surplus droplets are kept until "+
			"`doproxy scale %s=N` or `doproxy confirm %s`", name, Since(now, p.GetRestoreTime()), name, name))
	}
	return all
}

// backoffReason is why a pool creates no droplets, when the next attempt comes, and what a person can do.
func backoffReason(now time.Time, p *pb.Pool) string {
	b := p.GetCreateBackoff()
	if b.GetMessage() == "" {
		return ""
	}
	return WithFix(b.GetMessage()+nextTry(now, b), b.GetFix())
}

func nextTry(now time.Time, b *pb.CreateBackoff) string {
	if left := at(b.GetRetryTime()).Sub(now); b.GetStopTime() == nil && left > 0 {
		return " (next try in " + Short(left) + ")"
	}
	return ""
}

// WarningLines are what to know of the specifications of pools although they are in force.
func WarningLines(pools ...*pb.Pool) (text string) {
	for _, p := range pools {
		for _, w := range p.GetWarnings() {
			text += "warning: " + ID(p.GetName()) + " " + Key(w.GetField()) + ": " + w.GetMessage() + "\n"
		}
	}
	return text
}

// Key is the key of a file that `doproxy apply` takes, by the path of the API's field.
func Key(field string) string {
	switch field {
	case "limits.cost_hourly_micros":
		return "limits.cost_hourly"
	case "backend.max_connections":
		return "backend.maxconn"
	}
	return field
}
