package progress

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/keyring/secrets"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/withdrawn"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/view"
)

// listedSecrets is how many secrets a message names.
const listedSecrets = 5

// SupersededBy reports that a generation replaced the followed one. former may be nil.
func SupersededBy(pool string, followed int64, by, former *inventory.Generation) error {
	message := fmt.Sprintf("generation %d superseded generation %d in pool %s", by.Number, followed, pool)
	template := "an earlier template"
	if by.Restored > 0 {
		template = fmt.Sprintf("the template of generation %d", by.Restored)
	}
	var log []string
	switch by.Trigger {
	case inventory.TriggerRevert:
		message = fmt.Sprintf("the canary of generation %d in pool %s was worse than the other droplets: generation %d rolls back to %s",
			followed, pool, by.Number, template)
		if former != nil && !hasFailedCanary(former) && former.Failure != "" {
			message = fmt.Sprintf("generation %d of pool %s was rolled back to %s: %s", followed, pool, template, former.Failure)
			log = former.FailureLog
		}
		if former != nil && hasFailedCanary(former) {
			message += canaryFigures(former) + " (doproxy rollout history " + pool + " shows the metrics)"
		}
	case inventory.TriggerUndo:
		message = fmt.Sprintf("generation %d in pool %s was undone: generation %d rolls back to %s", followed, pool, by.Number, template)
	}
	message += revertedSecretsText(by, former)

	metadata := map[string]string{"pool": pool, "generation": fmt.Sprint(by.Number), "trigger": string(by.Trigger)}
	if by.Trigger == inventory.TriggerRevert || by.Trigger == inventory.TriggerUndo {
		metadata[api.MetadataOutcome] = api.OutcomeRolledBack
	}
	if by.Trigger == inventory.TriggerRevert && former != nil && revertFixes(former) != "" {
		metadata["fix"] = revertFixes(former)
	}
	return view.WithLog(&api.Error{Code: codes.Aborted, Reason: api.ReasonOverridden, Message: message, Metadata: metadata}, log)
}

// revertFixes returns the fixes for a generation that was rolled back automatically, one on each line.
func revertFixes(failed *inventory.Generation) string {
	fixes := view.LogFix(failed)
	if release.Reason(failed.FailureReason).IsOfGuard() {
		fixes += "\nif these failures are expected, repeat the command with --skip-guard, or set rollout.guard to none"
	}
	return strings.TrimSpace(fixes)
}

func hasFailedCanary(g *inventory.Generation) bool {
	return g.Analysis != nil && g.Analysis.Verdict == inventory.VerdictFailed
}

// canaryFigures says why a canary failed. The guard may have found that before its analysis did.
func canaryFigures(g *inventory.Generation) string {
	if figures := cmp.Or(release.DescribeAnalysis(*g.Analysis), g.Failure); figures != "" {
		return ", because " + figures
	}
	return ""
}

// revertedSecretsText names the changes of secrets that a rollback has undone together with their release. former may be nil.
func revertedSecretsText(by, former *inventory.Generation) string {
	if former == nil || by.Restored == 0 {
		return ""
	}
	names := withdrawn.ChangedSecrets(former.Template.Container, by.Template.Container)
	if len(names) == 0 {
		return ""
	}

	restored := secrets.Values(by.Template.Container)
	requested := secrets.Values(former.Template.Container)
	var changes []string
	for _, name := range names {
		switch {
		case requested[name] == "":
			changes = append(changes, name+" is back, so delete it again")
		case restored[name] == "":
			changes = append(changes, name+" is not set, so set it again")
		default:
			changes = append(changes, name+" has its old value, so set it again")
		}
	}
	return "; the secrets were rolled back too: " + strings.Join(prose.Shorten(changes, listedSecrets), "; ")
}

// RolloutFollower tracks a pool's rollout.
type RolloutFollower struct {
	Store      *txn.Store
	Views      *view.Builder
	Pool       string
	Generation int64 // zero selects the current one
}

// Progress returns the rollout's state, and when it stalls if nothing changes. The message is nil while this node lags behind the
// request. An error explains why the rollout cannot continue.
func (f *RolloutFollower) Progress(st *inventory.State, now time.Time) (m *pb.WatchRolloutResponse, next time.Time, err error) {
	p, err := f.Store.FindManagedPool(st, f.Pool, "")
	if err != nil {
		return nil, next, err
	}
	r := release.CurrentRollout(st, p)
	switch {
	case f.Generation == 0:
		f.Generation = r.Generation
	case r.Generation < f.Generation:
		return nil, next, nil
	case r.Generation > f.Generation:
		return nil, next, superseded(st, p, r, f.Generation)
	}
	m = f.Views.WatchedRollout(st, p, r, now)
	if err := cmp.Or(view.ReleaseError(st, p), view.StartError(st, p)); err != nil && p.Desired > 0 {
		return m, next, err
	}
	if m.Rollout.Outdated > 0 && !release.StateOf(st, p).NeedsOperator() {
		pool := api.PoolSummary(st.Meta, p, nil, "")
		pool.ActiveRollout = m.Rollout
		if b := pool.GetCreateBackoff(); b.GetGeneration() == r.Generation {
			b.Generation = 0 // this blocks the whole rollout
		}
		if err := api.CreatesBlocked(pool); err != nil {
			return m, next, err
		}
	}
	if at := f.Views.StallTime(st, p, r); at.After(now) {
		next = at
	}
	return m, next, nil
}

// superseded returns SupersededBy for the first generation after the followed one.
func superseded(st *inventory.State, p *inventory.Pool, r *inventory.Rollout, followed int64) error {
	history := st.PoolGenerations(p.Name)
	slices.Reverse(history)
	for _, g := range history {
		if g.Number > followed {
			return SupersededBy(p.Name, followed, g, st.Generation(p.Name, followed))
		}
	}
	return &api.Error{Code: codes.Aborted, Reason: api.ReasonOverridden, // that generation's record is lost
		Message:  fmt.Sprintf("generation %d superseded generation %d in pool %s", r.Generation, followed, p.Name),
		Metadata: map[string]string{"pool": p.Name, "generation": fmt.Sprint(r.Generation), "trigger": ""}}
}
