package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// poolDelay returns why the pool does not have its droplets yet, such as a failing health check. It is empty if status knows no reason.
func poolDelay(p *pb.Pool, conditions []*pb.Condition) string {
	for _, c := range conditions {
		if c.Pool != p.Name || p.CreateBackoff.GetMessage() != "" {
			continue
		}
		why := cmp.Or(c.GetDetail(), c.GetMessage())
		if c.Fix == "" {
			return why
		}
		return why + "; " + c.Fix
	}
	return p.CreateBackoff.GetMessage()
}

func poolID(p *pb.Pool) string { return strings.TrimPrefix(p.Name, "pools/") }

// poolObstacle returns why the pool will not get its droplets without the user's help, or nil.
func poolObstacle(p *pb.Pool) error {
	why := p.CreateBackoff.GetMessage()
	var fix []string
	switch {
	case cloud.IsDropletLimit(p.CreateBackoff.GetMessage()):
		why = "the account has reached its droplet limit"
		fix = []string{cloud.DropletLimitFix}
	case p.CreateBackoff.GetRefusedField() == "" && p.CreateBackoff.GetStopTime() == nil:
		return nil
	case p.CreateBackoff.GetFix() != "":
		fix = []string{p.CreateBackoff.GetFix()}
	}
	return refused(fmt.Sprintf("pool %s has %d of %d droplets: %s", poolID(p), p.Serving, p.GetDesired(), why), fix...)
}

// awaitPools waits until the pools have their desired droplets, or until DigitalOcean rejects one for a reason that will not pass.
func (w *waiter) awaitPools(ctx context.Context) error {
	if !w.isNew {
		w.retryLimitedPools(ctx)
	}
	began := time.Now()
	for deadline := began.Add(bootTime); ; {
		s, missing := statusOf(ctx, w.member), []string(nil)
		if err := w.markServing(s); err != nil {
			return err
		}
		for i := 0; s != nil && i < len(s.Pools); i++ {
			w.hasPools = true
			p := s.Pools[i]
			size := awaitedSize(p)
			p.Serving -= p.Unhealthy
			place, state := "pool "+poolID(p), fmt.Sprintf("%d of %d %ss serving", p.Serving, size, view.ServerNoun(p))
			if w.skipNewerPool(s, p, state, time.Since(began)) {
				continue
			}
			if p.Serving >= size {
				w.steps.Done(place, state)
				continue
			}
			if err := cmp.Or(w.startObstacle(ctx, p), poolObstacle(p), w.memberObstacle(p, s.Conditions)); err != nil {
				w.steps.Failed(place, state)
				return err
			}
			if why := cmp.Or(poolDelay(p, s.Conditions), w.bootStep(ctx, p)); why != "" {
				state += ": " + why
			}
			w.showCauses(ctx, p, s.Conditions)
			if w.isBooting(p) { // the pool's own boot deadline bounds this
				deadline = time.Now().Add(bootTime)
			}
			missing = append(missing, place+": "+state)
			w.steps.Set(place, state)
		}
		switch {
		case s != nil && len(missing) == 0:
			return nil
		case time.Now().After(deadline):
			return errors.New("not all droplets are serving yet: " + strings.Join(append(missing, "see `doproxy status`"), "; "))
		}
		if err := w.pause(ctx); err != nil {
			return err
		}
	}
}

// isBooting reports whether a pool waits for droplets that it has created.
func (w *waiter) isBooting(p *pb.Pool) bool {
	hasExistingServers := p.GetMembers() != nil || w.imports
	return !hasExistingServers && p.GetStarting() > 0 && p.GetCreateBackoff().GetMessage() == ""
}

// retryLimitedPools ends the backoff of pools that ran into the droplet limit before this run: the user may have raised it since.
func (w *waiter) retryLimitedPools(ctx context.Context) {
	s := statusOf(ctx, w.member)
	for i := 0; s != nil && i < len(s.Pools); i++ {
		if p := s.Pools[i]; p.Pause == nil && cloud.IsDropletLimit(p.CreateBackoff.GetMessage()) {
			_, _ = call(ctx, w.member, (*client.Client).Resume, &pb.ResumeRequest{Pool: p.Name}) // else the earlier rejection is reported
		}
	}
}

// skipNewerPool ends the wait for a pool that is newer than the backup, with a warning. Only the operator can complete such a pool, and
// needs the finished cluster for that.
func (w *waiter) skipNewerPool(s *pb.GetStatusResponse, p *pb.Pool, state string, waited time.Duration) bool {
	switch backoff := p.GetCreateBackoff(); {
	case backoff.GetStopTime() != nil && backoff.GetFailures() == 0:
		state = "it was not restored, so it keeps its droplets but gets no requests"
	case p.GetServing() < p.GetDesired() && waited > answerTime && slices.Contains(divergedPools(s), p.GetName()):
		state += " with the backup's settings"
	default:
		return false
	}
	if place := "pool " + poolID(p); !slices.Contains(w.unrecovered, poolID(p)) {
		w.unrecovered = append(w.unrecovered, poolID(p))
		w.steps.Failed(place, state)
		w.outdated = append(w.outdated, &pb.Condition{Message: place + ": " + state, Fix: "apply its current file with `doproxy apply -f FILE`"})
	}
	return true
}

// awaitedSize returns how many of a pool's servers launch waits for. Drained members do not count.
func awaitedSize(p *pb.Pool) int32 {
	if p.GetMembers() == nil {
		return p.GetDesired()
	}
	return max(p.GetServing()+p.GetStarting(), 1-p.GetLeaving())
}

// memberObstacle returns why a pool's members will not serve without the user's help, or nil.
func (w *waiter) memberObstacle(p *pb.Pool, conditions []*pb.Condition) error {
	for _, c := range conditions {
		if c.GetPool() == p.GetName() && inventory.EventType(c.GetType()) == condition.MemberUnhealthy {
			return refused(c.GetMessage(), c.GetFix(), "in a cloud firewall, the load balancers are the tag "+tagOf(w.cluster))
		}
	}
	return nil
}
