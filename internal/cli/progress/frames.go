package progress

import (
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// frames chooses how a display shows an operation. A live display shows a rollout as steps. A brief one ends by erasing the bars of
// droplets, because the result of the command replaces them.
type frames struct {
	d *Display
	// rollouts are by pool, because the wait for one includes its linked pools. current names the last that was shown.
	rollouts map[string]render.RolloutSteps
	current  string
}

func newFrames(d *Display) *frames { return &frames{d: d, rollouts: map[string]render.RolloutSteps{}} }

// show displays a sanitized state of the operation.
func (f *frames) show(m *doproxyv1.Operation) {
	if change.AwaitsStart(m) { // its step succeeds, but the rollout has not
		m = proto.CloneOf(m)
		m.State = doproxyv1.Operation_STATE_WAITING
	}
	if !f.d.s.ErrStyle.Live || m.GetRollout() == nil {
		f.d.Show(render.OperationView{Operation: m})
		return
	}
	steps, isKnown := f.rollouts[m.GetTarget()]
	if !isKnown && m.GetState() == doproxyv1.Operation_STATE_SUCCEEDED { // there was nothing to wait for
		return
	}
	f.current = m.GetTarget()
	f.rollouts[f.current] = steps.Next(m, f.d.s.Options.Now())
	f.d.Show(f.rollouts[f.current])
}

// end draws the frame that stays in the terminal. last may be nil.
func (f *frames) end(last *doproxyv1.Operation, ending render.Ending) {
	st, hasBars := f.d.s.ErrStyle, last.GetProgress() != nil
	keepsBars := hasBars && (ending == render.Left || !st.Brief)
	if !st.Live || keepsBars {
		return
	}
	if steps, isKnown := f.rollouts[f.current]; isKnown {
		steps.Ending = ending
		f.d.Show(steps)
	} else if hasBars {
		f.d.erase()
	}
}

// endingOf classifies the result of a wait. last may be nil.
func endingOf(s *session.Session, last *doproxyv1.Operation, err error) render.Ending {
	pause := last.GetRollout().GetRollout().GetPause()
	isPaused := pause != nil && pause.GetReason() != "failed"
	switch {
	case err == nil && !isPaused:
		return render.Succeeded
	case isPaused || s.Ctx.Err() != nil || client.IsPassing(err):
		return render.Left
	}
	return render.Failed
}
