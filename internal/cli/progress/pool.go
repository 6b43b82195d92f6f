package cli

import (
	"fmt"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// waitFlags gives a command that changes pools the flag --no-wait. The function
// says whether to wait. --wait, once needed, is still taken.
func waitFlags(cmd *cobra.Command) func() bool {
	noWait := cmd.Flags().Bool("no-wait", false, "return as soon as the request is stored")
	wait := cmd.Flags().Bool("wait", true, "wait for the operation to finish")
	_ = cmd.Flags().MarkHidden("wait")
	return func() bool { return *wait && !*noWait }
}

// poolReadyText is the last line about a pool that was followed, and that wanted so many droplets when
// that began.
func poolReadyText(pool *doproxyv1.Pool, wanted int32) string {
	name, has := poolID(clean(pool.GetName())), "has "+counted(pool.GetDesired(), "droplet")+", all serving"
	if pool.GetActiveRollout() != nil && pool.GetServing() != pool.GetDesired() {
		return fmt.Sprintf("%s has %s serving, and will have %d after its rollout.\n", name, counted(pool.GetServing(), "droplet"),
			pool.GetDesired())
	}
	switch pool.GetDesired() {
	case 0:
		has = "has no droplets"
	case 1:
		has = "has 1 droplet, which is serving"
	}
	if pool.GetDesired() != wanted {
		return fmt.Sprintf("%s %s. Its desired size is no longer %d: see the events in doproxy status.\n", name, has, wanted)
	}
	return fmt.Sprintf("Success: %s %s.\n", name, has)
}

// followPool follows a pool to what it wants, and returns it as it is then. kind is that of the operation.
func (s *session) followPool(kind string, pool *doproxyv1.Pool) (*doproxyv1.Pool, error) {
	return s.followPoolUnless(kind, pool, func(*doproxyv1.Pool) string { return "" })
}

// followPoolUnless is followPool, but fails if overridden names a field in which the pool ends up other than requested.
func (s *session) followPoolUnless(kind string, pool *doproxyv1.Pool, overridden func(*doproxyv1.Pool) string) (*doproxyv1.Pool, error) {
	id := poolID(pool.GetName())
	if _, err := s.follow("pools."+id+"."+kind, s.lookAtPool(pool.GetName(), kind), seeWork); err != nil {
		return nil, err
	}
	now, err := s.getPool(pool.GetName(), false)
	if err != nil {
		return nil, s.onRecord(err, seeWork)
	}
	if field := overridden(now); field != "" {
		cause := &api.Error{Code: codes.Aborted, Reason: api.ReasonOverridden, Metadata: map[string]string{"pool": id, "field": field},
			Message: fmt.Sprintf("another change replaced the value of %s while this command was waiting", field)}
		return nil, s.fail(cause.GRPCStatus().Err(), "`doproxy events` shows who made it; run this command again to override it")
	}
	s.tell(poolReadyText(now, pool.GetDesired()))
	return now, nil
}

func isAutoscaled(p *doproxyv1.Pool) bool { return api.SpecFromProto(p).Autoscaling.ChangesSize() }

// awaitRollout follows the rollout that a changed template began. One that is to be started by hand is left to that.
func (s *session) awaitRollout(pool string, generation int64) error {
	m, err := s.followRollout(pool, generation)
	if m.GetRollout().GetPause().GetReason() == pausedManualStart {
		s.tell(fmt.Sprintf("%s: its droplets are replaced once you run `doproxy rollout resume %s`.\n", pool, pool))
		return nil
	}
	if r := m.GetRollout(); err == nil && (r.GetUpdated()+r.GetProtected() > 0 || view.IsUntried(r)) {
		s.tell(rolledOutText(s.style, r))
	}
	return err
}
