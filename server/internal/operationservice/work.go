package operationservice

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/phrase"
)

// workWait follows the workers and jobs of a pool's group after its maintenance has begun or ended.
type workWait struct {
	service *Service
	pool    string
	sizes   map[string]waits // by worker pool
}

func (w *workWait) evaluate(st *inventory.State, _ status, now time.Time) status {
	p := st.Pools.Get(w.pool)
	stops := st.WorkStoppedBy(p) != nil
	m := inProgress(api.PoolName(p.Name), "Starting the workers of "+p.Name)
	if stops {
		m.Title = "Stopping the workers and jobs of " + p.Name
	}

	var awaited []string
	var next time.Time
	var err error
	for _, member := range release.Group(st, p) {
		if stops {
			awaited = append(awaited, runningJobs(st, member)...)
		}
		if !member.Worker {
			continue
		}

		hasSize, wakeAt, blocked := w.hasSize(st, member, stops, now)
		next = timing.Sooner(next, wakeAt)
		if blocked != nil {
			err = blocked
		}
		if !hasSize {
			awaited = append(awaited, describeWorkers(st, member, stops))
		}
	}

	if len(awaited) == 0 {
		m.State = pb.Operation_STATE_SUCCEEDED
		return status{op: m}
	}
	m.Message = "waiting for " + phrase.List(awaited)
	if !stops {
		err = withEndedMaintenance(err, p)
	}
	return status{op: m, next: next, err: err}
}

// withEndedMaintenance adds to the error of workers that cannot start that it has not kept the site closed. err may be nil.
func withEndedMaintenance(err error, p *inventory.Pool) error {
	cause, ok := errors.AsType[*api.Error](err)
	if !ok {
		return err
	}
	explained := *cause
	explained.Message = "the maintenance of " + p.Name + " has ended, but its workers have not started: " + cause.Message
	return &explained
}

// hasSize reports whether a worker pool has stopped or resumed. The error says why it cannot.
func (w *workWait) hasSize(st *inventory.State, p *inventory.Pool, stops bool, now time.Time) (bool, time.Time, error) {
	if p.IsStopped() != stops { // the leader has yet to resize it
		return false, time.Time{}, nil
	}
	if err := checkCanLeave(st, p); stops && err != nil {
		return false, time.Time{}, err
	}
	if w.sizes[p.Name] == nil {
		w.sizes[p.Name] = w.service.sizeWaits(p.Name)
	}

	size, next, err := w.sizes[p.Name].progress(st, now)
	hasSize := err == nil && size.GetState() == pb.Operation_STATE_SUCCEEDED
	if stops { // a size can also count as reached while surplus droplets stay
		hasSize = hasSize && len(st.PoolDroplets(p.Name)) == 0
	}
	return hasSize, next, err
}

// checkCanLeave returns an error if a pause keeps a pool's workers.
func checkCanLeave(st *inventory.State, p *inventory.Pool) error {
	isPaused := p.Paused != nil || st.Pause != nil
	if !isPaused || len(st.PoolDroplets(p.Name)) == 0 {
		return nil
	}

	resume := "doproxy resume"
	if st.Pause == nil {
		resume += " " + p.Name
	}
	why := "the maintenance has begun, but " + describeWorkers(st, p, true) + " still runs, because changes to its droplets are paused"
	return api.OperationStopped(api.PoolName(p.Name), why, "run `"+resume+"`, and repeat this command")
}

// describeWorkers names the workers that have yet to leave, or says how many already work.
func describeWorkers(st *inventory.State, p *inventory.Pool, stops bool) string {
	var names []string
	for _, d := range st.PoolDroplets(p.Name) {
		if stops || d.Phase == inventory.Serving {
			names = append(names, d.Name)
		}
	}
	switch {
	case !stops:
		return fmt.Sprintf("pool %s (%d of %d workers run)", p.Name, len(names), p.WithoutStop().Desired)
	case len(names) == 0:
		return "pool " + p.Name
	}
	return "pool " + p.Name + " (" + phrase.ShortList(names) + ")"
}

// runningJobs names the jobs of a pool that have a run on a droplet.
func runningJobs(st *inventory.State, p *inventory.Pool) (names []string) {
	for h := range st.Jobs.Values() {
		for _, run := range h.Runs {
			if h.Pool == p.Name && run.State == inventory.JobRunning {
				names = append(names, "job "+h.Job+" on "+run.Droplet)
			}
		}
	}
	slices.Sort(names)
	return names
}
