package change

import (
	"cmp"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const (
	// healthWait is for how long running droplets may fail a restored health check.
	healthWait = time.Minute
	// loadTimeout is how long HAProxy may take to load a change, including queued ones.
	loadTimeout = 30 * time.Second
)

// PoolWait follows a step of the kind Backend or Healthy.
type PoolWait struct {
	Kind Kind
	// Deadline is set by Progress, and zero while none applies.
	Deadline time.Time
}

// Progress returns how far the step has come, and an error if it cannot succeed.
func (w *PoolWait) Progress(p *pb.Pool, now time.Time) (*pb.Operation, error) {
	m := &pb.Operation{
		Target: p.GetName(), Title: "Changing " + api.ID(p.GetName()), State: pb.Operation_STATE_RUNNING, Conditions: p.GetConditions(),
	}
	if w.Kind == Healthy {
		return m, w.checkHealth(m, p, now)
	}

	staged := p.GetStagedBackend()
	w.Deadline = cmp.Or(w.Deadline, now.Add(loadTimeout))
	if staged != nil { // the timeout starts after staging
		w.Deadline = time.Time{}
	}
	isLate := staged == nil && !now.Before(w.Deadline)
	switch {
	case staged.GetRevertTime() != nil:
		m.Message = fmt.Sprintf("serving %d/%d, starting %d, leaving %d", p.GetServing(), p.GetDesired(), p.GetStarting(), p.GetLeaving())
		return m, api.BackendReverted(p.GetName(), staged.GetReason())
	case !isBackendApplied(p):
		m.Message = "the change has not reached every HAProxy yet"
		return m, api.ChangeRefused(p.GetName(), p.GetLaggingNodes(), &pb.Progress{Done: true}, isLate)
	}
	m.State = pb.Operation_STATE_SUCCEEDED
	return m, nil
}

func (w *PoolWait) checkHealth(m *pb.Operation, p *pb.Pool, now time.Time) error {
	w.Deadline = cmp.Or(w.Deadline, now.Add(healthWait))
	switch {
	case p.GetServing() > p.GetUnhealthy(), p.GetDesired() == 0:
		m.State = pb.Operation_STATE_SUCCEEDED
	case !now.Before(w.Deadline):
		return Failed(fmt.Sprintf("the backup is restored, but no droplet of pool %s passes its health check", api.ID(p.GetName())),
			"the running release may use another port or health check: apply the pool's current file with `doproxy apply -f FILE`")
	}
	return nil
}

// Failed returns the error of work for which the CLI exits with 1.
func Failed(why, fix string) error {
	return &api.Error{Code: codes.Unknown, Reason: api.ReasonOperationFailed, Message: why, Metadata: map[string]string{"fix": fix}}
}
