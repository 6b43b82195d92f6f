package jobs

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/model/job"
	"github.com/doproxy/doproxy/inventory"
)

// addOneOffs adds the inputs of a pool's one-off commands. It keeps the active ones, and the keptRuns that ended last.
func addOneOffs(all map[string]input, st *inventory.State, p *inventory.Pool) {
	var ended []*inventory.JobHistory
	for _, h := range st.OneOffs(p.Name) {
		in := input{state: st, pool: p.Name, job: inventory.Job{Name: h.Job, Timeout: h.OneOff.Timeout}}
		if h.IsActive() {
			in.serving = job.ServingDroplets(st, p)
		} else {
			ended = append(ended, h)
		}
		all[p.Name+"/"+h.Job] = in
	}

	slices.SortStableFunc(ended, func(a, b *inventory.JobHistory) int { return b.Runs[0].Ended.Compare(a.Runs[0].Ended) })
	for _, h := range ended[min(len(ended), keptRuns):] {
		all[p.Name+"/"+h.Job] = input{state: st, pool: p.Name, job: inventory.Job{Name: h.Job}, isRemoved: true}
	}
}

// oneOff returns nil for a declared job.
func (in input) oneOff() *inventory.OneOff { return in.state.JobHistory(in.pool, in.job.Name).OneOff }

// stoppedBy returns who has asked to stop the run, or "".
func (in input) stoppedBy() string {
	if oneOff := in.oneOff(); oneOff != nil {
		return oneOff.StoppedBy
	}
	return ""
}

// isTooOld reports whether the job is a one-off command that none of the serving droplets knows how to run.
func (in input) isTooOld() bool {
	maySupport := func(d *inventory.Droplet) bool {
		return !slices.ContainsFunc(in.poll.reports, func(r report) bool { return r.droplet == d.Name && r.isUnsupported })
	}
	return in.oneOff() != nil && len(in.serving) > 0 && !slices.ContainsFunc(in.serving, maySupport)
}

func commandRequest(oneOff *inventory.OneOff, starts bool) unit.CommandRequest {
	switch {
	case oneOff.StoppedBy != "":
		return unit.CommandRequest{Stop: true}
	case starts:
		return unit.CommandRequest{Start: &unit.Job{Command: oneOff.Command, Seconds: int(time.Duration(oneOff.Timeout).Seconds())}}
	}
	return unit.CommandRequest{}
}
