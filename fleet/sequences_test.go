package fleet

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/model/release"
)

// These tests run Plan and the release state machine through every sequence of actions up to a depth. They check the rules of
// docs/designs/0014-releases.md, by their numbers.

var (
	sequenceDepth  = flag.Int("depth", 2, "how many actions TestLongSequences adds to each starting world")
	replaySequence = flag.String("sequence", "plain deploy", "the world and the actions that TestReplaySequence runs, such as 'canary deploy promote'")
)

// A sequence is the name of a starting world, followed by the names of actions.
type sequence []string

func (q sequence) String() string { return strings.Join(q, " ") }

// play runs a sequence from its start, because a leader's memory cannot be copied. It returns nil if an action does not apply.
func (q sequence) play(timeline func(string)) *site {
	world := startingWorlds[q[0]]
	s := newSite(world.options, timeline)
	for _, name := range slices.Concat(strings.Fields(world.setup), q[1:]) {
		if !s.act(name) {
			return nil
		}
	}
	s.runUntilRest()
	return s
}

// finding is a kind of violation, with the shortest sequence that shows it.
type finding struct {
	message  string
	shortest sequence
	count    int
}

// findings are indexed by the kind of violation.
type findings map[string]*finding

// add expects shorter sequences first.
func (f findings) add(q sequence, violations []violation) {
	for _, v := range violations {
		if f[v.kind] == nil {
			f[v.kind] = &finding{message: v.message, shortest: q}
		}
		f[v.kind].count++
	}
}

func (f findings) report(t *testing.T) {
	for _, kind := range slices.Sorted(maps.Keys(f)) {
		t.Errorf("%s (sequences: %d)\ngo test ./fleet -run TestReplaySequence -sequence '%s'", f[kind].message, f[kind].count, f[kind].shortest)
	}
}

// explore checks a sequence and its continuations by up to depth actions, breadth first.
func explore(t *testing.T, start sequence, depth int) {
	if depth > 0 && testing.Short() {
		t.Skip("too slow for -short; it has one goroutine, so the race detector needs only the named sequences")
	}
	found := findings{}
	isRepaired := map[string]bool{}
	count := 0
	for queue := []sequence{start}; len(queue) > 0; queue = queue[1:] {
		q := queue[0]
		s := q.play(nil)
		if s == nil {
			continue
		}
		count++
		if ending := s.ending(); !isRepaired[ending] { // a repair takes as long as the sequence, and most sequences end alike
			isRepaired[ending] = true
			s.repair()
		}
		found.add(q, s.violations)
		if len(q) < len(start)+depth {
			queue = append(queue, q.continuations()...)
		}
	}

	if count == 0 {
		t.Errorf("an action of %q does not apply", start)
	}
	t.Logf("%d sequences", count)
	found.report(t)
}

// ending describes a site at rest, without the names and numbers that tell how it got there.
func (s *site) ending() string {
	parts := []any{s.isDatabaseDown, s.isQueueDown, s.isBuildBroken, s.maxUnavailable("web")}
	for _, pool := range sitePools {
		p := s.pool(pool)
		parts = append(parts, s.state(pool), p.Desired, p.Failures, p.IsAwaiting(), s.crashes(pool, s.latest(pool)))
		parts = append(parts, release.IsRollback(s.st, s.rollout(pool)), release.AreReplacementsStopped(s.rollout(pool)))
		for _, in := range s.staying(pool) {
			parts = append(parts, in.isUp(), s.isLatest(in), s.failures(in))
		}
	}
	return fmt.Sprintln(parts...)
}

func (q sequence) continuations() (all []sequence) {
	for name := range strings.FieldsSeq(startingWorlds[q[0]].actions) {
		all = append(all, append(slices.Clip(q), name))
	}
	return all
}

func worldNames() []string { return slices.Sorted(maps.Keys(startingWorlds)) }

func exploreWorlds(t *testing.T, worlds []string, depth int) {
	for _, name := range worlds {
		t.Run(name, func(t *testing.T) { explore(t, sequence{name}, depth) })
	}
}

func TestShortSequences(t *testing.T) { exploreWorlds(t, worldNames(), 1) }

//test:tier full (slow)
func TestLongSequences(t *testing.T) { exploreWorlds(t, worldNames(), *sequenceDepth) }

func TestNamedSequences(t *testing.T) {
	for _, named := range namedSequences {
		t.Run(named.name, func(t *testing.T) {
			q := sequence(strings.Fields(named.steps))
			explore(t, q, 0)
			if s := q.play(nil); s != nil && named.want != "" && s.outcome() != named.want {
				t.Errorf("after %q, got %q, want %q", q, s.outcome(), named.want)
			}
		})
	}
}

func TestPinnedSequences(t *testing.T) {
	for name, steps := range pinnedSequences {
		t.Run(name, func(t *testing.T) { explore(t, strings.Fields(steps), 0) })
	}
}

//test:tier full (slow)
func TestContinuedSequences(t *testing.T) {
	for _, named := range namedSequences {
		t.Run(named.name, func(t *testing.T) { explore(t, strings.Fields(named.steps), *sequenceDepth-1) })
	}
}

func TestInterruptedReleaseGetsNoClientWithoutItsCheck(t *testing.T) {
	for _, action := range []string{"redeploy", "deploy", "rollback", "pause-or-resume"} {
		checkLine := func(line string) {
			if strings.Contains(line, "web-") && strings.Contains(line, "(fails-requests:1) is serving") {
				t.Errorf("%s: got %q, want no droplet of that release in service", action, line)
			}
		}
		if (sequence{"slow-failing", action}).play(checkLine) == nil {
			t.Errorf("the action %s does not apply", action)
		}
	}
}

// outcome describes web's state and the releases that its clients get.
func (s *site) outcome() string {
	var releases []string
	for _, in := range s.serving("web") {
		releases = append(releases, in.release)
	}
	slices.Sort(releases)
	return strings.Join(append([]string{string(s.state("web"))}, slices.Compact(releases)...), " ")
}

// TestReplaySequence prints the timeline of -sequence. Add -v for one that passes.
func TestReplaySequence(t *testing.T) {
	q := sequence(strings.Fields(*replaySequence))
	if len(q) == 0 {
		t.Fatal("-sequence is empty")
	}
	if _, isKnown := startingWorlds[q[0]]; !isKnown {
		t.Fatalf("got the world %q, want one of %v", q[0], worldNames())
	}
	for _, name := range q[1:] {
		if siteActions[name] == nil {
			t.Fatalf("got the action %q, want one of %v", name, slices.Sorted(maps.Keys(siteActions)))
		}
	}

	s := q.play(func(line string) { fmt.Fprintln(t.Output(), line) })
	if s == nil {
		t.Fatal("the last action shown does not apply")
	}
	s.repair()
	for _, v := range s.violations {
		t.Error(v.message)
	}
}
