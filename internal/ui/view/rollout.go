package view

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/release"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// PausedManualStart is why a rollout waits in a pool whose rollouts are started by hand.
const PausedManualStart = "manual-start"

// RolloutPool is the id of the pool that a rollout is of.
func RolloutPool(r *pb.Rollout) string { return ID(strings.TrimSuffix(r.GetName(), "/rollout")) }

// rolloutLine is the rollout and the rebalance under way in a pool, and the droplets in it that do not work, in one line; empty if
// there is none of them.
func rolloutLine(p *pb.Pool) string {
	var parts []string
	if r := p.GetActiveRollout(); r != nil {
		parts = append(parts, "rollout of "+api.RolloutText(r))
	}
	if since := p.GetRebalanceTime(); since != nil {
		parts = append(parts, "rebalance in progress since "+Stamp(since))
	}
	if n := p.GetUnhealthy(); n > 0 {
		parts = append(parts, fmt.Sprintf("unhealthy %d", n))
	}
	if n := p.GetEjected(); n > 0 {
		parts = append(parts, fmt.Sprintf("ejected %d", n))
	}
	if len(parts) == 0 {
		return ""
	}
	return ID(p.GetName()) + ": " + strings.Join(parts, "; ")
}

// rolloutNote is rolloutLine for people. A paused rollout has only that state, and not the phase in which it would continue.
func rolloutNote(p *pb.Pool) string {
	r := p.GetActiveRollout()
	if r.GetPause() == nil {
		return rolloutLine(p)
	}
	return strings.Replace(rolloutLine(p), " "+r.GetPhase()+",", ",", 1)
}

// IsUntried reports whether a rollout is complete only because its pool has no droplet to try the template on.
func IsUntried(r *pb.Rollout) bool {
	isDeferred := r.GetDesired() == 0 && r.GetReleaseCommandState() == "pending"
	return r.GetPhase() == "complete" && (isDeferred || r.GetNextGeneration() > 0 && r.GetNextGeneration() != r.GetGeneration())
}

// RolloutOutcome says what a rollout that is complete has brought.
func RolloutOutcome(r *pb.Rollout) string {
	switch state := r.GetReleaseCommandState(); {
	case r.GetState() == string(release.Replaced):
		return fmt.Sprintf("%s: generation %d has ended, and another has followed", RolloutPool(r), r.GetGeneration())
	case state == "pending" && r.GetDesired() == 0:
		return fmt.Sprintf("%s: generation %d is untested because the pool has no droplets. Its release command runs when the pool grows",
			RolloutPool(r), r.GetGeneration())
	case r.GetUpdated() == 0 && r.GetStartFailure() != nil:
		return fmt.Sprintf("%s: generation %d has not started", RolloutPool(r), r.GetGeneration())
	case state == "pending" || state == "running":
		return fmt.Sprintf("%s: the release command of generation %d is %s", RolloutPool(r), r.GetGeneration(), state)
	}
	if IsUntried(r) {
		return fmt.Sprintf("%s: generation %d is untested because the pool has no droplets. When it grows, generation %d serves until a "+
			"new droplet is healthy", RolloutPool(r), r.GetGeneration(), r.GetNextGeneration())
	}
	if r.GetUpdated() == 0 && r.GetProtected() > 0 {
		return fmt.Sprintf("%s: generation %d has replaced no droplet", RolloutPool(r), r.GetGeneration())
	}
	text := fmt.Sprintf("%s: generation %d is rolled out, %s", RolloutPool(r), r.GetGeneration(), Counted(r.GetUpdated(), "droplet"))
	if left := r.GetOutdated() - r.GetProtected(); left > 0 { // such as one that was protected then
		text += fmt.Sprintf(". %s outdated: `doproxy rollout restart %s` replaces them",
			prose.CountAs(left, "droplet is", "droplets are"), RolloutPool(r))
	}
	return text
}

// KeptText says which protected droplets a rollout leaves as they are, and how to have them replaced.
func KeptText(r *pb.Rollout) string {
	names, pool, n := IDs(r.GetProtectedDroplets()), RolloutPool(r), r.GetProtected()
	who, unprotect := List(names), strings.Join(names, " ")
	if int(n) > len(names) {
		who, unprotect = Counted(n, "droplet"), "NAME"
	}
	are, them, command := "are", "them", "this rollout"
	if n == 1 {
		are, them = "is", "it"
	}
	if r.GetPhase() == "complete" {
		command = "`doproxy rollout restart " + pool + "`"
	}
	return fmt.Sprintf("%s: %s %s protected and %s. After `doproxy droplet unprotect %s`, %s replaces %s too.", pool, who, are,
		keepTemplate(n, "keeps"), unprotect, command, them)
}

// MeasureColumns are those of a canary beside the other droplets.
var MeasureColumns = []Column[*pb.CanaryMeasure]{
	text("Measure", measureName),
	text("Canary", func(m *pb.CanaryMeasure) string { return measure(m, m.GetCanary()) }).right(),
	text("Others", func(m *pb.CanaryMeasure) string { return measure(m, m.GetStable()) }).right(),
	{Head: "Requests", Right: true, Spare: true, Cell: func(m *pb.CanaryMeasure) Cell {
		return Cell{Text: fmt.Sprintf("%d / %d", m.GetCanaryRequests(), m.GetStableRequests())}
	}},
	{Head: "Verdict", Cell: func(m *pb.CanaryMeasure) Cell {
		tones := map[string]Tone{"passed": Good, "failed": Bad, "pending": Busy, "inconclusive": Warn}
		return Cell{Text: m.GetVerdict(), Tone: tones[m.GetVerdict()]}
	}},
}

func measureName(m *pb.CanaryMeasure) string { return strings.ReplaceAll(m.GetName(), "-", " ") }

// measure writes a share of requests, or a response time.
func measure(m *pb.CanaryMeasure, value float64) string {
	if strings.HasPrefix(m.GetName(), "response-time") {
		return Amount(value) + " ms"
	}
	return Amount(100*value) + " %"
}

// GenerationColumns are those of the generations of a pool's template.
var GenerationColumns = []Column[*pb.GenerationTemplate]{
	number("Generation", func(m *pb.GenerationTemplate) int64 { return m.GetGeneration().GetNumber() }),
	{Head: "Started", Spare: true, Cell: func(m *pb.GenerationTemplate) Cell {
		return Cell{Time: at(m.GetGeneration().GetCreateTime()), Exact: true}
	}},
	text("By", func(m *pb.GenerationTemplate) string { return m.GetGeneration().GetIdentity() }).spare(),
	text("Droplets", func(m *pb.GenerationTemplate) string { return fmt.Sprint(m.GetGeneration().GetDroplets()) }).spare(),
	{Head: "State", Cell: func(m *pb.GenerationTemplate) Cell { return generationState(m.GetGeneration()) }},
	text("Change", generationTextWithReason),
}

// GenerationLine is a generation as programs read it.
func GenerationLine(m *pb.GenerationTemplate) string {
	g := m.GetGeneration()
	return fmt.Sprintf("%d: %s by %s, %s, droplets %d: %s\n", g.GetNumber(), Stamp(g.GetCreateTime()), dash(g.GetIdentity()),
		generationState(g).PipedText(), g.GetDroplets(), GenerationText(m))
}

// generationState says in a word or two what became of a generation. Piped output has only the four states that scripts know.
func generationState(g *pb.Generation) Cell {
	var state Cell
	switch {
	case g.GetAnalysis().GetVerdict() == "failed":
		return Cell{Text: "canary failed", Tone: Warn}
	case g.GetCompleteTime() != nil:
		state = Cell{Text: "complete", Tone: Good}
	case g.GetEndTime() == nil:
		state = Cell{Text: "in progress", Piped: "under way", Tone: Busy}
	default:
		state = Cell{Text: "not finished", Tone: Warn}
	}
	if g.GetOutcomeReason() == "" { // there is nothing to explain
		return state
	}
	return Cell{Text: outcomeText(g), Piped: state.PipedText(), Tone: Warn}
}

func outcomeText(g *pb.Generation) string { return strings.ReplaceAll(g.GetOutcome(), "-", " ") }

// generationTextWithReason is GenerationText with the reason for the generation's outcome.
func generationTextWithReason(m *pb.GenerationTemplate) string {
	g, text := m.GetGeneration(), GenerationText(m)
	if g.GetOutcome() != "" && g.GetTrigger() == "revert" { // the row of the failed generation has that reason
		text = strings.TrimSuffix(text, ", "+revertReason(g))
	}
	if g.GetOutcomeReason() == "" || g.GetAnalysis().GetVerdict() == "failed" { // the text has the canary's metrics
		return text
	}
	return text + "; " + outcomeText(g) + ": " + g.GetOutcomeReason()
}

// GenerationText says what a generation is about, in one line: "image debian-12-x64 → debian-13-x64, user data changed". To that it adds
// what was worse about a canary that failed.
func GenerationText(m *pb.GenerationTemplate) string {
	change := templateChange(m)
	keepsImage := len(m.GetChanges()) > 0 && !slices.ContainsFunc(m.GetChanges(), changesImage)
	if image := ImageText(m.GetTemplate()); image != "" && !keepsImage {
		change = strings.TrimSuffix(image+", "+change, ", ")
	}
	return change + Each(m.GetGeneration().GetAnalysis().GetMeasures(), func(x *pb.CanaryMeasure) string {
		if x.GetVerdict() != "failed" {
			return ""
		}
		return fmt.Sprintf("; canary: %s %s, others %s", measureName(x), measure(x, x.GetCanary()), measure(x, x.GetStable()))
	})
}

func revertReason(g *pb.Generation) string {
	return cmp.Or(g.GetRevertReason(), "the canary was worse")
}

func changesImage(c *pb.FieldChange) bool {
	return c.GetField() == "container.image" || c.GetField() == "container.digest"
}

func templateChange(m *pb.GenerationTemplate) string {
	g, t := m.GetGeneration(), m.GetTemplate()
	switch {
	case g.GetTrigger() == "restart":
		return "restart: new droplets of the same template"
	case g.GetSameAs() > 0 && g.GetTrigger() == "revert":
		return fmt.Sprintf("revert: the template of generation %d again, %s", g.GetSameAs(), revertReason(g))
	case g.GetSameAs() > 0 && g.GetTrigger() == "undo":
		return fmt.Sprintf("undo: the template of generation %d again", g.GetSameAs())
	case len(m.GetChanges()) == 0:
		return fmt.Sprintf("image %s, size %s, region %s", fieldOf(t, made.GetImage), fieldOf(t, made.GetSize), fieldOf(t, made.GetRegion))
	}
	var parts []string
	for _, c := range m.GetChanges() {
		name := c.GetField()
		if !variableField.MatchString(name) {
			name = strings.ReplaceAll(name, "_", " ")
		}
		switch {
		case t.GetContainer() != nil && changesImage(c):
			continue // GenerationText begins with them
		case !hashedField.MatchString(c.GetField()):
			name += " " + cmp.Or(c.GetBefore(), "none") + " → " + cmp.Or(c.GetAfter(), "none")
		case c.GetBefore() == "":
			name += " added"
		case c.GetAfter() == "":
			name += " removed"
		default:
			name += " changed"
		}
		parts = append(parts, name)
	}
	return ShortHashes(strings.Join(parts, ", "))
}

// variableField matches the fields that end in a name which the user chose.
var variableField = regexp.MustCompile(`^container\.(env|secrets)\.`)

// hashedField matches the fields whose values are only hashes.
var hashedField = regexp.MustCompile(`(user_data|host_scripts\.(setup|shutdown))$`)

// ShortHashes abbreviates the SHA-256 hashes in a text.
func ShortHashes(text string) string { return longHash.ReplaceAllString(text, "$1…") }

// longHash matches what stands for user data.
var longHash = regexp.MustCompile(`(sha256:[0-9a-f]{8})[0-9a-f]{56}`)

// WaitText returns a clause such as "waiting up to 30s for the first requests", or "" for nil.
func WaitText(w *pb.Wait, now time.Time) string {
	if w == nil {
		return ""
	}
	if left := w.GetEndTime().AsTime().Sub(now); left > 0 {
		return "waiting up to " + Short((left + time.Second - 1).Truncate(time.Second)) + " for " + w.GetMessage()
	}
	return "waiting for " + w.GetMessage()
}
