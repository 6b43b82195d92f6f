package simulation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
)

// migrations models a container pool whose releases have a release command. Each release has its own image. w.mu guards the fields.
type migrations struct {
	w      *world
	images []string
	// retries and skips count the operator's requests to repeat and to skip a command.
	retries, skips int
}

func startContainers(w *world, _ *rand.Rand) hooks {
	m := &migrations{w: w}
	return hooks{
		setup:  func() { m.deployImage(m.build(dosim.ContainerBehaviour{})) },
		events: 4, kinds: []kind{
			{6, m.deploy}, {4, m.deleteRunner}, {4, m.resolve},
			{1, func(w *world) (string, func()) { return w.ask("rollout", "undo", pool, "--no-wait") }},
		},
		check: m.check, attend: m.attend,
	}
}

// build returns the name of a new image.
func (m *migrations) build(b dosim.ContainerBehaviour) string {
	image := fmt.Sprintf("shop:v%03d", len(m.images)+1)
	m.w.locked(func() { m.images = append(m.images, image) })
	m.w.SetContainer(image, b)
	return image
}

func (m *migrations) deploy(w *world) (string, func()) {
	takes, wait := time.Duration(w.random.IntN(90))*time.Second, time.Duration(w.random.IntN(2))*steady
	b := dosim.ContainerBehaviour{
		ReleaseTime: dosim.Duration(takes), ReleaseExitCode: w.random.IntN(4) / 3, DropResponses: w.random.IntN(4) == 0,
	}
	return fmt.Sprintf("deploy an image whose release command exits with %d after %s", b.ReleaseExitCode, takes), func() {
		m.deployImage(m.build(b))
		w.next = w.next.Add(wait) // later faults then hit the command
	}
}

// deployImage runs `doproxy deploy`, or applies a file if the pool has no container yet or was rolled back to before it.
func (m *migrations) deployImage(image string) {
	w := m.w
	if w.State().Pools.Get(pool).Template.Container != nil {
		w.allowReplacement(pool)
		w.try("deploy", pool, image, "--no-wait")
		return
	}
	w.applyPool(pool, func(spec *inventory.PoolSpec) {
		spec.Template.Container = &inventory.Container{
			Image: image, ReleaseCommand: []string{"migrate"}, Secrets: map[string]string{"DATABASE_URL": "postgres://db.example"},
		}
	})
}

func (*migrations) deleteRunner(w *world) (string, func()) {
	runs := w.ReleaseRuns()
	if len(runs) == 0 || !runs[len(runs)-1].Ended.IsZero() {
		return "", nil
	}
	run := runs[len(runs)-1]
	return run.Droplet + " is deleted while it runs the release command", func() {
		w.excuse()
		_ = w.DeleteDroplet(run.DropletID) // the call may get a fault itself
	}
}

func (m *migrations) needsOperator() bool {
	return m.w.State().Pools.Get(pool).CurrentRelease().State.NeedsOperator()
}

func (m *migrations) resolve(w *world) (string, func()) {
	action := []string{"retry", "skip"}[w.random.IntN(2)]
	if !m.needsOperator() {
		return "", nil
	}
	return "rollout resume --release-command " + action, func() { m.resume(action) }
}

func (m *migrations) resume(action string) {
	m.w.locked(func() {
		if action == "retry" {
			m.retries++
		} else {
			m.skips++
		}
	})
	m.w.try("rollout", "resume", pool, "--release-command", action, "--no-wait")
}

// attend skips a command that has failed, or whose outcome is unknown. It deletes the adopted droplets that still wait for an abandoned
// release or were already stopped, because doproxy deletes adopted ones only on request.
func (m *migrations) attend() {
	state := m.w.State()
	for _, d := range m.w.ExistingDroplets() {
		record, c := state.Droplets.Get(d.Name), state.Pools.Get(pool).Template.Container
		isAbandoned := d.Container == "waiting" && (c == nil || !strings.Contains(d.UserData, c.Image))
		if !d.Deleting && record != nil && record.Adopted && (isAbandoned || d.Container == "stopped" && record.Phase == inventory.Booting) {
			m.w.do("the operator deletes "+d.Name, func() { m.w.must(m.w.DeleteDroplet(d.ID)) })
		}
	}
	if m.needsOperator() {
		m.w.do("the operator skips the release command", func() { m.resume("skip") })
	}
}

// check verifies that, unless the operator decides otherwise, a release command runs at most once, alone, and before its application.
func (m *migrations) check(*inventory.State) {
	w, runs := m.w, m.w.ReleaseRuns()
	active := 0
	for _, run := range runs {
		if run.Ended.IsZero() {
			active++
		}
	}

	// A plain `rollout resume` retries a command that has failed, but none that has succeeded or whose outcome is unknown.
	repeats, afterFailure := countRepeats(runs)
	resumed := min(afterFailure, w.resumes)
	if resumed > 0 {
		w.reached[FailedCommandResumed] = true
	}
	if repeats > m.retries+resumed || active > 1 {
		w.failf("%d release commands were repeated after %d retries and %d resumes, and %d are running: %v",
			repeats, m.retries, w.resumes, active, runs)
	}

	unmigrated := 0
	for _, image := range m.images {
		hasSucceeded := func(run dosim.ReleaseRun) bool { return run.Image == image && run.State == "succeeded" }
		isStarted := func(d dosim.DropletView) bool { return d.Container == "running" && strings.Contains(d.UserData, image) }
		if !slices.ContainsFunc(runs, hasSucceeded) && slices.ContainsFunc(w.existing, isStarted) {
			if unmigrated++; unmigrated > m.skips {
				w.failf("%s runs, although its release command has not succeeded", image)
			}
		}
	}
}

// countRepeats returns how many runs were not the first of their image, and how many of those followed a failed run.
func countRepeats(runs []dosim.ReleaseRun) (repeats, afterFailure int) {
	previous := map[string]dosim.ReleaseRun{}
	for _, run := range runs {
		if earlier, ok := previous[run.Image]; ok {
			repeats++
			if earlier.State == "failed" {
				afterFailure++
			}
		}
		previous[run.Image] = run
	}
	return repeats, afterFailure
}
